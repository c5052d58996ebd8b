package runner

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
)

// source is where a program's main package is.
type source struct {
	path string // import path
	dir  string // empty if it is not on this machine
}

// findSource must be called below main.main.
func findSource() (s source) {
	if info, ok := debug.ReadBuildInfo(); ok {
		s.path = info.Path
	}
	for depth := 1; ; depth++ {
		pc, file, _, ok := runtime.Caller(depth)
		if !ok {
			break
		}
		if _, err := os.Stat(file); err == nil && filepath.IsAbs(file) && runtime.FuncForPC(pc).Name() == "main.main" {
			s.dir = filepath.Dir(file)
			if s.path == "command-line-arguments" { // go run main.go
				s.path = file
			}
			return s
		}
	}
	dir, _ := exec.Command("go", "list", "-f", "{{.Dir}}", s.path).Output() // built with -trimpath, or elsewhere
	s.dir = strings.TrimSpace(string(dir))
	return s
}

// revision asks git for the revision, which "go run" does not stamp into a program. It is empty outside a repository.
func (s source) revision() map[string]string {
	git := func(args ...string) string {
		out, _ := exec.Command("git", append([]string{"--no-optional-locks", "-C", s.dir}, args...)...).Output()
		return strings.TrimSpace(string(out))
	}
	if s.dir == "" || git("ls-files", ".") == "" { // the module cache may lie within a repository
		return nil
	}
	v := map[string]string{revisionVersion: git("rev-parse", "--verify", "-q", "HEAD")}
	if git("status", "--porcelain") != "" {
		v[changedVersion] = "yes"
	}
	return v
}

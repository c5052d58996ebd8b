package cli

import (
	"go/scanner"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Every command line in a remedy names a command, and flags that it has.
func TestDoctorRemediesNameCommands(t *testing.T) {
	call, seen := regexp.MustCompile(`p2pnode(( [a-z]+)+)(( --[a-z-]+)*)`), 0
	for _, dir := range []string{"node/internal/doctor", "internal/net/dialerr", "node/internal/host/ticketaddr"} {
		for _, text := range stringsOfPackage(t, filepath.Join("../../../..", dir)) {
			for _, m := range call.FindAllStringSubmatch(text, -1) {
				seen++
				cmd, _, err := helpRoot().Find(strings.Fields(m[1]))
				if err != nil || cmd.HasSubCommands() {
					t.Errorf("%s: %q is not a command", text, m[0])
					continue
				}
				for _, flag := range strings.Fields(m[3]) {
					if cmd.Flag(flag[2:]) == nil {
						t.Errorf("%s: %s has no %s", text, cmd.CommandPath(), flag)
					}
				}
			}
		}
	}
	if seen == 0 {
		t.Error("found no command")
	}
}

// stringsOfPackage returns the string literals of a package, without its tests.
func stringsOfPackage(t *testing.T, dir string) (list []string) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(dir, "*.go")) // the pattern is valid
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		src, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(name, -1, len(src)), src, nil, 0)
		for _, tok, text := s.Scan(); tok != token.EOF; _, tok, text = s.Scan() {
			if tok == token.STRING {
				list = append(list, text)
			}
		}
	}
	return list
}

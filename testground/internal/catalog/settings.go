package catalog

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// Settings are all that the table depends on.
type settings struct {
	short bool
	first uint64 // seed

	root   string // of the module
	commit string // that is checked out; empty without git
	memory string // a temporary folder, in memory where the system has one
}

// locate fills in what the settings take from the machine.
func (s *settings) locate(ctx context.Context) (err error) {
	s.root, err = process.ModuleRoot(ctx)
	if err != nil {
		return err
	}
	if out, err := process.Run(ctx, process.Command{Path: "git", Args: []string{"rev-parse", "--short", "HEAD"}, Dir: s.root}); err == nil {
		s.commit = strings.TrimSpace(out)
	}
	s.memory = os.TempDir()
	if _, err := os.Stat("/dev/shm"); err == nil {
		s.memory = "/dev/shm"
	}
	return nil
}

// pick chooses by the size.
func pick[T any](s settings, short, full T) T {
	if s.short {
		return short
	}
	return full
}

// size returns a flag with the value for this size.
func (s settings) size(flag string, short, full any) string {
	return fmt.Sprint(flag, "=", pick(s, short, full))
}

// ifShort returns an argument that only the short size has.
func (s settings) ifShort(arg string) string { return pick(s, arg, "") }

// seed returns a flag with the first seed.
func (s settings) seed(flag string) string { return fmt.Sprint(flag, "=", s.first) }

// path returns a flag with a file's absolute path, for a program that runs in another folder.
func (s settings) path(flag, name string) string { return flag + "=" + filepath.Join(s.root, name) }

// keep returns the flag that caches the runs of this commit, so that a benchmark can be interrupted.
func (s settings) keep(name string) string {
	if s.commit == "" {
		return ""
	}
	return "-keep=" + filepath.Join(os.TempDir(), name+"-"+s.commit)
}

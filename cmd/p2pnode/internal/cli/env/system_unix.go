//go:build !windows

package env

import (
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
)

// AdaptProcess moves standard error to another descriptor. Go ends a program with SIGPIPE at a broken pipe on the
// descriptors 1 and 2 alone, and no command should die with the reader of its log. Call it first.
func AdaptProcess() (undo func()) {
	fd, err := unix.FcntlInt(uintptr(unix.Stderr), unix.F_DUPFD_CLOEXEC, unix.Stderr+1)
	if err != nil {
		return func() {}
	}
	original := os.Stderr
	os.Stderr = os.NewFile(uintptr(fd), original.Name())
	return func() { os.Stderr = original }
}

func takesEscapes(*os.File) bool { return true }

// expandArguments leaves that to the shell.
func expandArguments(*cobra.Command) {}

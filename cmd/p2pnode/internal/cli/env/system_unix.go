//go:build !windows

package env

import (
	"os"

	"github.com/spf13/cobra"
)

// AdaptProcess is for Windows.
func AdaptProcess() (undo func()) { return func() {} }

func takesEscapes(*os.File) bool { return true }

// expandArguments leaves that to the shell.
func expandArguments(*cobra.Command) {}

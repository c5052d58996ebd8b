//go:build unix

package process

import (
	"cmp"
	"os/exec"
	"syscall"
)

// leadGroup gives a command a process group of its own, and returns the function that kills all its members.
func leadGroup(cmd *exec.Cmd) (kill func()) {
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, new(syscall.SysProcAttr))
	cmd.SysProcAttr.Setpgid = true
	return func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // fails if none is left
}

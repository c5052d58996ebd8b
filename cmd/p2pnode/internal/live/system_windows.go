package live

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// shell passes the line as it is, since cmd does not read the quoting of package exec.
func shell(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, cmp.Or(os.Getenv("ComSpec"), "cmd.exe"))
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd.exe /d /s /c "` + line + `"`}
	return cmd
}

// cpuTime returns the processor time of this process, from an arbitrary start.
func cpuTime() time.Duration {
	var u syscall.Rusage
	self, _ := syscall.GetCurrentProcess() // neither call fails for this process
	_ = syscall.GetProcessTimes(self, &u.CreationTime, &u.ExitTime, &u.KernelTime, &u.UserTime)
	return time.Duration(u.KernelTime.Nanoseconds() + u.UserTime.Nanoseconds())
}

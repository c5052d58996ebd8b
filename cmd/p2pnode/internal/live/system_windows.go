package live

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"syscall"
)

// shell passes the line as it is, since cmd does not read the quoting of package exec.
func shell(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, cmp.Or(os.Getenv("ComSpec"), "cmd.exe"))
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd.exe /d /s /c "` + line + `"`}
	return cmd
}

package reach

import (
	"os"
	"syscall"
)

// freeze stops or continues a process. The error is os.ErrProcessDone if it has ended.
func freeze(pid int, frozen bool) error {
	p, err := os.FindProcess(pid)
	if err != nil {
		return err
	}
	defer p.Release()
	if frozen {
		return p.Signal(syscall.SIGSTOP)
	}
	return p.Signal(syscall.SIGCONT)
}

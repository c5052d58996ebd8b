package reach

import "syscall"

// freeze stops a process, or lets it go on.
func freeze(pid int, frozen bool) error {
	if frozen {
		return syscall.Kill(pid, syscall.SIGSTOP)
	}
	return syscall.Kill(pid, syscall.SIGCONT)
}

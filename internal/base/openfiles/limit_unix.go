//go:build !windows

package openfiles

import "syscall"

// Limit returns how many files the process may have open. Go has raised it to the hard limit at the start.
func Limit() int {
	const usual, endless = 1024, 1 << 24
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return usual
	}
	return int(min(limit.Cur, endless))
}

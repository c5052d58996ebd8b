//go:build unix

package testbed

import (
	"syscall"
	"time"
)

// CPUTime returns the processor time of this process. Unlike the clock, it bounds a test's work on a busy machine too.
func CPUTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // it fails only for bad arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

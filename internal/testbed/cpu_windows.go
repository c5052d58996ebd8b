package testbed

import (
	"syscall"
	"time"
)

// CPUTime returns the processor time of this process, from an arbitrary start.
func CPUTime() time.Duration {
	var u syscall.Rusage
	self, _ := syscall.GetCurrentProcess() // neither call fails for this process
	_ = syscall.GetProcessTimes(self, &u.CreationTime, &u.ExitTime, &u.KernelTime, &u.UserTime)
	return time.Duration(u.KernelTime.Nanoseconds() + u.UserTime.Nanoseconds())
}

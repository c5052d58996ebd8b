package cputime

import (
	"syscall"
	"time"
)

func used() time.Duration {
	var u syscall.Rusage
	self, _ := syscall.GetCurrentProcess() // neither call fails for this process
	_ = syscall.GetProcessTimes(self, &u.CreationTime, &u.ExitTime, &u.KernelTime, &u.UserTime)
	return duration(u.KernelTime) + duration(u.UserTime)
}

// duration converts a count of 100 ns. Filetime.Nanoseconds would take it for a date, and subtract the epoch.
func duration(t syscall.Filetime) time.Duration {
	ticks := int64(t.HighDateTime)<<32 | int64(t.LowDateTime)
	return time.Duration(ticks) * 100 * time.Nanosecond
}

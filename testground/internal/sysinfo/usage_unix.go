//go:build !windows

package sysinfo

import (
	"os"
	"runtime"
	"syscall"
)

// PeakMB returns a process's peak memory.
func PeakMB(p *os.ProcessState) float64 {
	u, ok := p.SysUsage().(*syscall.Rusage)
	switch {
	case !ok:
		return 0
	case runtime.GOOS == "darwin":
		return float64(u.Maxrss) / 1e6
	}
	return float64(u.Maxrss) * 1024 / 1e6 // other systems count KiB
}

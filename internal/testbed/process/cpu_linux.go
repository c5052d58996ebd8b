package process

import (
	"bytes"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// statTick is the unit of the times in /proc, which is the same on all systems that Go supports.
const statTick = 10 * time.Millisecond

// CPUTime returns the time that a running process and its ended children have used. The first part is exact.
func CPUTime(pid int) (time.Duration, error) {
	var own unix.Timespec
	clock := int32(^pid<<3 | 2) // as clock_getcpuclockid(3) computes it
	if err := unix.ClockGettime(clock, &own); err != nil {
		return 0, fmt.Errorf("read the CPU time of process %d: %w", pid, err)
	}

	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, fmt.Errorf("read the CPU time of process %d: %w", pid, err)
	}
	afterName := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	children := bytes.Join(afterName[13:15], []byte(" ")) // cutime and cstime in proc_pid_stat(5)
	var user, system time.Duration
	if _, err := fmt.Sscan(string(children), &user, &system); err != nil {
		return 0, fmt.Errorf("read the CPU time of process %d: %w", pid, err)
	}
	return time.Duration(own.Nano()) + (user+system)*statTick, nil
}

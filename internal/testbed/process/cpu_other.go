//go:build !linux

package process

import (
	"errors"
	"fmt"
	"time"
)

// CPUTime works only on Linux.
func CPUTime(pid int) (time.Duration, error) {
	return 0, fmt.Errorf("read the CPU time of process %d: %w", pid, errors.ErrUnsupported)
}

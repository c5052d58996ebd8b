package netns

import (
	"errors"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// niceness returns the nice value of the calling thread.
func niceness() (int, error) {
	p, err := unix.Getpriority(unix.PRIO_PROCESS, 0)
	return 20 - p, err // the raw system call returns 20 minus the value
}

// setNiceness sets the nice value of all threads of this process. Linux keeps one for each thread, and new threads and
// processes inherit it.
func setNiceness(nice int) error {
	threads, err := os.ReadDir("/proc/self/task")
	for _, t := range threads {
		if id, bad := strconv.Atoi(t.Name()); bad == nil {
			if e := unix.Setpriority(unix.PRIO_PROCESS, id, nice); !errors.Is(e, unix.ESRCH) { // it may have ended
				err = errors.Join(err, e)
			}
		}
	}
	return err
}

// setThreadNiceness sets the nice value of the calling thread, and so of the programs that it starts.
func setThreadNiceness(nice int) error { return unix.Setpriority(unix.PRIO_PROCESS, 0, nice) }

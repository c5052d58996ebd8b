//go:build !windows

package doctor

import (
	"context"
	"fmt"
	"os"
	"syscall"
)

// checkFiles reports whether the process can open more files, of which each connection is one.
func checkFiles(context.Context) Finding {
	var limit syscall.Rlimit
	open, err := os.ReadDir("/dev/fd")
	if err == nil {
		err = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	}
	if err != nil {
		return Finding{State: OK, Found: "the system does not tell how many files are open"}
	}
	f := Finding{State: OK, Found: fmt.Sprintf("open files and connections: %d of %d", len(open), limit.Cur)}
	if uint64(len(open)) > uint64(limit.Cur)/5*4 {
		f.State, f.Do = Warning, "start the daemon with a higher limit: ulimit -n, or LimitNOFILE of a service"
	}
	return f
}

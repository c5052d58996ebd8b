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
		return ok("the system does not report the number of open files")
	}
	found := fmt.Sprintf("%d open files and sockets, of a limit of %d", len(open), limit.Cur)
	if uint64(len(open)) > uint64(limit.Cur)/5*4 {
		return warning(found, "raise the limit (ulimit -n, or LimitNOFILE in a systemd unit) and start p2pnode daemon again")
	}
	return ok(found)
}

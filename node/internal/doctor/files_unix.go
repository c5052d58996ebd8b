//go:build !windows

package doctor

import (
	"context"
	"fmt"
	"os"

	"github.com/p2pnode/p2pnode/internal/base/openfiles"
)

// checkFiles reports whether the process can open more files, of which each connection is one.
func checkFiles(context.Context) Finding {
	open, err := os.ReadDir("/dev/fd")
	if err != nil {
		return ok("the system does not report the number of open files")
	}
	limit := openfiles.Limit()
	found := fmt.Sprintf("%d open files and sockets, of a limit of %d", len(open), limit)
	if len(open) > limit/5*4 {
		return warning(found, "raise the limit (ulimit -n, or LimitNOFILE in a systemd unit) and start p2pnode daemon again")
	}
	return ok(found)
}

package daemon

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/p2pnode/p2pnode/node"
)

const (
	// lockWaitMax outlasts an ordinary command, and still reports a volume that two containers share.
	lockWaitMax = time.Minute
	lockPause   = 200 * time.Millisecond
)

// openWhenFree is node.Open, except that it takes the repo over from a stand-in, and that a container's first process
// waits for a locked repo. A command that is run just as the container starts can take the lock first,
// and the daemon's exit would kill it with the container.
func openWhenFree(ctx context.Context, o node.Options) (*node.Node, error) {
	for began := time.Now(); ; time.Sleep(lockPause) {
		// A lock is worth waiting for if its holder is a stand-in, or if this is a container's first process.
		waits := dismissStandIn(ctx, o.Repo) || os.Getpid() == 1
		n, err := node.Open(ctx, o)
		_, locked := errors.AsType[*node.LockedError](err)
		if !locked || ctx.Err() != nil || time.Since(began) > lockWaitMax {
			return n, err
		}
		if !waits && !dismissStandIn(ctx, o.Repo) { // a stand-in may have started meanwhile
			return nil, err
		}
	}
}

package daemon

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/node"
)

// A stand-in serves a repo for a publisher of live folders, and gives way when a daemon starts. It holds a second lock
// from before it opens the repo until after it has closed it, so a daemon can detect it even while it does not answer
// on the control socket.

// OpenStandIn is Open for a stand-in, which has only the control socket.
func OpenStandIn(ctx context.Context, stop func(), dir string, c *config.Config, log *slog.Logger) (*Daemon, error) {
	lock := flock.New(filepath.Join(dir, repodir.StandInName), flock.SetPermissions(0o644)) // root may be its maker
	if held, err := lock.TryLock(); !held {
		return nil, cmp.Or(err, error(&node.LockedError{Repo: dir}))
	}
	c.DisableServers()
	d := &Daemon{dir: dir, config: c, log: log, stop: stop, standIn: lock}
	if err := d.start(ctx, node.Open); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return d, nil
}

// dismissStandIn asks a stand-in to give up a repo, and reports whether there is one.
func dismissStandIn(ctx context.Context, dir string) bool {
	lock := flock.New(filepath.Join(dir, repodir.StandInName), flock.SetFlag(os.O_RDONLY))
	free, err := lock.TryRLock()
	lock.Close()
	if free || err != nil {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, DrainMax)
	defer cancel()
	if c, err := control.Dial(ctx, dir); err == nil {
		defer c.Close()
		if st, _ := c.Status(ctx); st.StandIn {
			_ = c.Stop(ctx) // the caller asks again
		}
	}
	return true
}

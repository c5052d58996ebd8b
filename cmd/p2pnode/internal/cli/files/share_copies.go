package files

import (
	"context"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

// copyFlags are the flags of share that concern the copies of a live share.
type copyFlags struct {
	count   int
	given   bool // count was named, if only as 0
	timeout time.Duration
}

func (c copyFlags) check(o shareOptions) error {
	switch {
	case c.given && (!o.live || !o.once || o.remember):
		return env.Usage("--wait-copies needs --live and --once, and no --remember")
	case c.count < 0 || c.count > node.CopiesMax:
		return env.Usage("invalid --wait-copies %d: use 0 to %d", c.count, node.CopiesMax)
	case c.timeout != 0 && c.count == 0:
		return env.Usage("--timeout limits --wait-copies, and needs that flag")
	}
	return nil
}

// waitCopies records how many copies a live share should have, and returns when a version has them.
func (a *app) waitCopies(ctx context.Context, b *env.Backend, live, version string, c copyFlags) error {
	if err := b.WantCopies(ctx, live, c.count); err != nil || c.count == 0 {
		return err
	}
	a.Note("waiting until the version is on the disks of %s", env.Count(c.count, "follower"))

	waiting := ctx
	if c.timeout > 0 {
		var cancel func()
		waiting, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	err := b.WaitCopies(waiting, live, version, c.count)
	if err == nil {
		a.Note("%s confirmed %s", env.Count(c.count, "follower"), version)
		return nil
	}
	if waiting.Err() == nil || ctx.Err() != nil {
		return err
	}

	copies, _ := b.Copies(ctx, live) // the timeout is the error to report
	for _, f := range copies.Followers {
		a.Warn("follower %s", describeFollower(f, true))
	}
	return &control.Error{
		Code:    control.CodeTimeout,
		Message: fmt.Sprintf("wait for %s to confirm %s: too few have done so within %s", env.Count(c.count, "follower"), version, c.timeout),
		Hint:    "the version is published all the same; check the followers with p2pnode doctor or p2pnode folders ls there, and repeat the command",
	}
}

// describeFollower begins with the follower's ID. Only a node that is online can have lost one.
func describeFollower(f control.Follower, online bool) string {
	text := f.Peer + " is behind, at " + f.Version
	switch {
	case f.Current && f.Partial:
		text = f.Peer + " has a part of this version"
	case f.Current:
		text = f.Peer + " has this version"
	case f.Version == "":
		text = f.Peer + " has reported no version"
	}

	contact := f.Contact.Local().Format(time.DateTime)
	switch {
	case f.Connected:
		return text
	case f.Once:
		return text + "; last run " + contact
	case !online:
		return text + "; last contact " + contact
	}
	return text + "; lost, last contact " + contact
}

func describeCopies(have, wanted int) string { return fmt.Sprintf("%d, of %d wanted", have, wanted) }

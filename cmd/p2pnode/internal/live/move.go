package live

import (
	"cmp"
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// Move makes the share of a ticket continue from another path. It calls arrive to put the folder there, after all
// checks have passed. The error is ErrRunning while the folder is being published. An interrupted Move can be repeated.
func Move(ctx context.Context, o PublishOptions, to string, arrive func() error) error {
	p, err := OpenPublisher(o)
	if err != nil {
		return err
	}
	defer p.Close()

	// If the share is at the new path already, an earlier call has moved it.
	there, err := o.Client.FindLive(ctx, to)
	if err != nil || there.Cid == keyOf(o.Ticket) {
		return err
	}
	from := o.Add.Share.Live
	if there.Cid != "" {
		return fmt.Errorf("move %s: %s has another live ticket; withdraw that first: p2pnode shares rm %s", from, to, there.Cid)
	}

	// The move must not publish files that an ignore file above the old path excludes.
	if err := p.recallExclusions(ctx); err != nil {
		return err
	}
	before, _ := outdir.Resolve(from) // a link that leads nowhere counts by its own name
	after, err := outdir.Resolve(to)
	if err != nil {
		return err
	}
	if pattern := p.exclusions.LostByMove(cmp.Or(before, from), after); pattern != "" {
		return &control.Error{
			Code:    control.CodeAuth,
			Message: fmt.Sprintf("move %s: the pattern %q of an ignore file above it would no longer apply", from, pattern),
			Hint:    "at the old path, move the pattern into the folder's own .gitignore, and share it with --remember --gitignore --reset-excludes",
		}
	}

	if err := arrive(); err != nil {
		return err
	}
	if err := o.Client.MoveLive(ctx, from, to); err != nil {
		return err
	}
	p.o.Add.Share.Live = to
	_ = outfile.Rename(p.indexFile, indexFileOf(p.o)) // it is a cache
	_ = outfile.Remove(p.indexFile + lockSuffix)      // or a job with a new folder for each run would leave one each time
	return nil
}

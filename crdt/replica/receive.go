package replica

import (
	"context"
	"errors"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
)

// receive applies and stores commits from a peer. stale reports whether some were before the
// horizon, which is no fault: the peer may not know the horizon yet.
func (d *Doc) receive(ctx context.Context, from peer.ID, blocks []block.Block, heads []crdt.Head) (report crdt.Report, stale bool, err error) {
	if err := d.enter(ctx); err != nil {
		return report, false, err
	}
	defer d.turn.release()
	c, err := d.step(ctx, func(c *change) error { return c.apply(blocks, heads) })
	report = c.report
	report.Rejected = slices.DeleteFunc(slices.Clone(report.Rejected), func(x crdt.Rejection) bool { return errors.Is(x.Err, crdt.ErrBeforeHorizon) })
	stale = len(report.Rejected) < len(c.report.Rejected)
	r := d.replica
	for _, id := range report.Outside {
		r.log.Warn("commit is outside of the horizon of the document", "doc", d.id, "commit", id)
	}
	for _, x := range report.Rejected {
		r.counts.rejected.Add(1)
		r.log.Info("commit rejected", "doc", d.id, "peer", from, "err", x.Err)
	}
	if len(report.Rejected) > 0 {
		r.o.Judge.Report(from, FaultInvalid)
	}
	d.reportForks(report.Forks)
	return report, stale, err
}

// reportForks reports authors who have two histories. The author is to blame, not the peer that
// relayed the commits.
func (d *Doc) reportForks(list []crdt.Fork) {
	r := d.replica
	for _, f := range list {
		r.counts.forks.Add(1)
		if f.Author == r.author {
			r.log.Error("this node's key has been used twice: was an old backup restored?", "doc", d.id, "commit", f.ID1, "other", f.ID2)
			continue
		}
		r.log.Warn("author has two histories", "doc", d.id, "author", f.Author, "commit", f.ID1, "other", f.ID2)
		if p, err := peerOf(f.Author); err == nil {
			r.o.Judge.Report(p, FaultForked)
		}
	}
}

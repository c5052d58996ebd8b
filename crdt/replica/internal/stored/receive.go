package stored

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// Receive applies and stores commits from a peer. The rejections in the report are that peer's faults, and are reported.
func (d *Doc) Receive(ctx context.Context, from peer.ID, blocks []block.Block, heads []crdt.Head) (crdt.Report, error) {
	if err := d.takeTurn(ctx); err != nil {
		return crdt.Report{}, err
	}
	defer d.turn.Unlock()
	report, err := Turn{d}.Integrate(ctx, from, blocks, heads)
	report.Rejected = rejectionsOf(report.Rejected, blocks, heads)
	if len(report.Rejected) > 0 {
		d.set.OnFault(from, fault.DocInvalid)
	}
	return report, err
}

// Integrate applies and stores commits made elsewhere; from is "" for an archive. The report omits
// commits before the horizon, which the sender may not know yet.
func (t Turn) Integrate(ctx context.Context, from peer.ID, blocks []block.Block, heads []crdt.Head) (crdt.Report, error) {
	d := t.doc
	if err := cmp.Or(d.checkVersion(blocks), d.Charge(from, store.SizeOf(blocks))); err != nil {
		return crdt.Report{}, err
	}
	c, err := d.writeInTurn(ctx, func(c *Change) error { return c.Apply(blocks, heads) })
	report := c.Report
	if err == nil && len(report.Applied) > 0 {
		d.hooks.NoteReceived(ctx, t, from, c)
	}
	report.Rejected = Invalid(report)
	for _, id := range report.Outside {
		d.set.Log.Warn("commit excluded by the document's horizon", "doc", d.id, "commit", id)
	}
	for _, x := range report.Rejected {
		d.set.Counts.Rejected.Add(1)
		d.set.Log.Info("commit rejected", "doc", d.id, "peer", from, "err", x.Err)
	}
	d.reportForks(report.Forks)
	return report, err
}

// checkVersion refuses the first commit if it has another version than the document was added with. Otherwise a
// private document could end up in a topic, or a public one pass for private.
func (d *Doc) checkVersion(blocks []block.Block) error {
	for _, b := range blocks {
		if id, _ := commit.IDOf(b.Cid()); id != d.id {
			continue
		}
		if c, _, err := commit.Decode(b); err == nil && (c.Envelope != nil) != d.Private() {
			return fmt.Errorf("apply the first commit of %s: the document was added with the other version; forget it and add it again: %w", d.id, crdt.ErrVersion)
		}
	}
	return nil
}

// Invalid returns the rejections that have another cause than a horizon.
func Invalid(report crdt.Report) []crdt.Rejection {
	return slices.DeleteFunc(slices.Clone(report.Rejected), func(x crdt.Rejection) bool { return errors.Is(x.Err, crdt.ErrBeforeHorizon) })
}

// rejectionsOf keeps the rejections of these commits and heads. The others concern commits that another peer sent
// earlier, and that have waited for their parents.
func rejectionsOf(rejected []crdt.Rejection, blocks []block.Block, heads []crdt.Head) []crdt.Rejection {
	if len(rejected) == 0 {
		return nil
	}
	sent := make(map[commit.ID]bool)
	for _, b := range blocks {
		id, _ := commit.IDOf(b.Cid())
		sent[id] = true
	}
	for _, h := range heads {
		sent[h.ID] = true
	}
	return slices.DeleteFunc(rejected, func(x crdt.Rejection) bool { return !sent[x.ID] })
}

// reportForks reports authors with two histories. The author is to blame, not the peer that relayed the commits.
func (d *Doc) reportForks(list []crdt.Fork) {
	for _, f := range list {
		d.set.Counts.Forks.Add(1)
		if f.Author == d.set.Author {
			d.set.Log.Error("this node's key has been used twice: was an old backup restored?", "doc", d.id, "commit", f.ID1, "other", f.ID2)
			continue
		}
		d.set.Log.Warn("author has two histories", "doc", d.id, "author", f.Author, "commit", f.ID1, "other", f.ID2)
		d.set.OnFault(roster.Peer(f.Author), fault.DocForked)
	}
}

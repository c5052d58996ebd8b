package core

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// origin returns the rules and the root that a replay starts from: those of a base, or empty ones if it is nil. Garbage
// under the right key, which all writers must have voted for, is an empty root.
func origin(replica *rules.Replica, base rules.Base) (rules.Rules, *state.Object) {
	if base == nil {
		return emptyRules(replica), state.NewRoot()
	}
	r, data := base.Open(replica)
	in := &history.Reader{Reader: pack.NewReader(data), History: r.History()}
	root := state.Read(in, r.HoldsAttachments())
	if in.Err() != nil {
		return r, state.NewRoot()
	}
	return r, root
}

// Origin implements [state.Commits].
func (d *Doc) Origin() (root *state.Object, begun int) {
	r, root := origin(d.replica, d.Rules.Base())
	return root, r.History().Graph.Len()
}

// replace gives the document other rules, their history, and the root that its first begun commits have produced.
func (d *Doc) replace(r rules.Rules, root *state.Object, begun int) {
	next := state.New(root, r.History(), r, begun)
	next.Replace(d.State)
	d.History = r.History()
	d.Rules = r
	d.State = next
}

// rebuild computes the history and the state from these commits, parents first, which were validated before. The first
// is the first commit or the horizon of the base, which may be nil. A commit that is void at the end is applied as void
// from the start.
func (d *Doc) rebuild(base rules.Base, ids []commit.ID, from *Source) error {
	r, root := origin(d.replica, base)
	h := r.History()
	begun := h.Graph.Len()

	// The first pass builds only the history, since a later commit decides whether an earlier one is void.
	kept := make(map[int]*commit.Ops)
	for n := begun; n < len(ids); n++ {
		c, err := from.decode(ids[n])
		if err != nil {
			return fmt.Errorf("compute history of %s: %w", d.ID, err)
		}
		if n == 0 {
			r = d.rulesFor(c.Commit, h)
		}
		ops, keep, err := r.Readd(c, h.Parents(c.Commit))
		if err != nil {
			return fmt.Errorf("compute history of %s: %w", d.ID, err)
		}
		if keep {
			kept[n] = ops
		}
	}

	d.replace(r, root, begun)
	d.markers = marker.Index{}
	if d.Replayed != nil {
		d.Replayed()
	}

	// The second pass applies the operations.
	void := r.Void(h.Graph.Heads())
	hasOps := func(n int) bool {
		ops, isKept := kept[n]
		return !isKept || ops != nil
	}
	for n, unseen := range h.UnseenFrom(begun, hasOps) {
		ops := kept[n]
		if ops == nil {
			var err error
			if ops, err = from.ops(ids[n]); err != nil {
				return fmt.Errorf("compute state of %s: %w", d.ID, err)
			}
		}
		d.apply(n, unseen, history.Has(void, n), ops)
	}
	return nil
}

// rebuildWithout computes the history and the state again without some commits, which may be none. They include all
// their descendants.
func (d *Doc) rebuildWithout(gone map[commit.ID]bool, from *Source) error {
	ids := slices.DeleteFunc(slices.Clone(d.History.IDs), func(id commit.ID) bool { return gone[id] })
	if err := d.rebuild(d.Rules.Base(), ids, from); err != nil {
		return err
	}
	_, err := d.Rules.Settle(from) // which leaves nothing outside any more
	return err
}

// EnforceHorizons puts horizons into effect and, if that excludes commits, computes the state again without them. It
// returns those commits.
func (d *Doc) EnforceHorizons(from *Source) (map[commit.ID]bool, error) {
	outside, err := d.Rules.Settle(from)
	if err != nil || len(outside) == 0 {
		return nil, err
	}
	for _, id := range d.History.IDs {
		if !outside[id] {
			continue
		}
		c, err := from.decode(id)
		if err != nil {
			return nil, err
		}
		for _, p := range c.Commit.Parents { // they may become heads
			if !outside[p.ID] {
				d.replica.Signatures.Put(p.ID, p.Signature)
			}
		}
	}
	return outside, d.rebuildWithout(outside, from)
}

// Restart replaces the commits up to floor by a base. An error breaks the document.
func (d *Doc) Restart(base rules.Base, floor int) error {
	from := d.Source()
	if err := d.rebuild(base, slices.Clone(d.History.IDs[floor:]), from); err != nil {
		return d.Break(err)
	}
	if _, err := d.Rules.Settle(from); err != nil {
		return d.Break(err)
	}
	d.waiting.DropCompacted(d.History)
	if err := d.merge(from); err != nil {
		return d.Break(err)
	}
	d.dropSignatures()
	return nil
}

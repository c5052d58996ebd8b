package crdt

import (
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// The layers have plain types of their own, since they cannot import this package, whose types carry the documentation.

// convert converts each element of a list. A nil list stays nil.
func convert[From, To any](list []From, f func(From) To) []To {
	if list == nil {
		return nil
	}
	converted := make([]To, len(list))
	for i, x := range list {
		converted[i] = f(x)
	}
	return converted
}

// sealed converts the results of a call that makes a commit.
func sealed(b block.Block, head history.Head, err error) (block.Block, Head, error) {
	return b, Head(head), err
}

func innerHeads(heads []Head) []history.Head {
	return convert(heads, func(h Head) history.Head { return history.Head(h) })
}

func reportOf(r core.Report) Report {
	return Report{
		Applied:  r.Applied,
		Rejected: convert(r.Rejected, func(x history.Rejection) Rejection { return Rejection(x) }),
		Missing:  r.Missing,
		Void:     r.Void,
		Restored: r.Restored,
		Outside:  r.Outside,
		Forks:    convert(r.Forks, func(f core.Fork) Fork { return Fork(f) }),
		Disputed: r.Disputed,
	}
}

// contentOf collects the deltas of a method Content.
func contentOf(content func(state.Packing, func(state.Delta, int)), p state.Packing) (deltas []Delta) {
	content(p, func(d state.Delta, left int) { deltas = append(slices.Grow(deltas, 1+left), deltaOf(d)) })
	return deltas
}

func deltasOf(deltas []state.Delta) []Delta { return convert(deltas, deltaOf) }

func deltaOf(d state.Delta) Delta {
	if p, ok := d.New.(state.Packed); ok {
		d.New = Packed{p}
	}
	return Delta{
		Path:    d.Path,
		Kind:    d.Kind,
		Change:  Change(d.Change),
		Old:     d.Old,
		New:     d.New,
		Splices: convert(d.Splices, func(s state.Splice) Splice { return Splice(s) }),
		Added:   d.Added,
		Gone:    d.Gone,
		Marks:   d.Marks,
	}
}

func entriesOf(entries iter.Seq2[core.Entry, error]) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for x, err := range entries {
			e := Entry{ID: x.ID, Void: x.Void, Repeated: x.Repeated, Locked: x.Locked, Deltas: deltasOf(x.Deltas)}
			if c := x.Commit; c != nil {
				e.Author, e.Gen, e.Wall = c.Author, c.Gen, c.Wall
				for _, p := range c.Parents {
					e.Parents = append(e.Parents, p.ID)
				}
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

func devicesOf(members []authority.Member) (devices []Device) {
	for _, m := range members {
		devices = append(devices, Device(m))
	}
	return devices
}

func baseOf(b rules.SignedBase, err error) (Base, error) { return Base(b), err }

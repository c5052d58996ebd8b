package crdttest

import (
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// hear applies a message. The replica then repeats the edits that this has voided, as package replica does.
func (n *network) hear(m message) error {
	r := m.to
	before, err := r.doc.Version()
	if err != nil {
		return err
	}
	if _, err := r.take(m); err != nil {
		return err
	}
	if _, err := r.doc.RepeatAccepted(before...); err != nil {
		return fmt.Errorf("replica %d: %w", r.number, err)
	}

	for {
		b, head, err := r.doc.Seal(r.key, 0)
		if err != nil {
			return fmt.Errorf("replica %d: %w", r.number, err)
		}
		if b.Size() == 0 {
			return nil
		}
		r.keep(b)
		n.publish(r, []block.Block{b}, []crdt.Head{head})
	}
}

// remove removes a random author, if the replica may. It may also cut: at its version, or to discard late work.
func (n *network) remove(r *replica) error {
	if n.options.Honest || n.rng.IntN(2) > 0 {
		return nil
	}
	x := crdt.Removal{Device: authorOf(n.rng.IntN(len(n.replicas)))}
	if late := r.doc.LateWork(); len(late) > 0 {
		x = crdt.Removal{Device: late[0].Device, Cut: late[0].Cut}
	} else if n.rng.IntN(3) == 0 {
		x.Cut, _ = r.doc.Version() // Amend has the same error
	}

	b, head, report, err := r.doc.Amend(r.key, 0, crdt.Amendment{Remove: &x})
	if errors.Is(err, crdt.ErrRole) || errors.Is(err, crdt.ErrMember) || errors.Is(err, crdt.ErrVersion) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("replica %d: %w", r.number, err)
	}
	r.keep(b)
	r.drop(report.Outside)
	n.publish(r, []block.Block{b}, []crdt.Head{head})
	return nil
}

// judge gives c one or two repeats or cuts of any commits and authors, from any generation on, among its other operations.
func (l *liar) judge(r *replica, c *commit.Commit) {
	var verdicts []commit.Op
	for range 1 + l.rng.IntN(2) {
		named, id, err := commit.Decode(r.applied[l.rng.IntN(len(r.applied))])
		if err != nil {
			return
		}
		o := commit.Op{Code: commit.OpRepeat, Object: -1, Count: 1 + l.rng.IntN(int(named.Gen)+1), Data: id[:]}
		if l.rng.IntN(3) == 0 {
			o.Code, o.Data = commit.OpCut, named.Author[:]
		}
		verdicts = append(verdicts, o)
	}
	c.Ops = l.ops(nil, verdicts...)
}

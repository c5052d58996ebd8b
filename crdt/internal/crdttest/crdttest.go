// Package crdttest is a randomized convergence test for documents.
//
// [Run] plays one seeded schedule, which [Options] shape. To test an app, use testground/lab. Read network.go first,
// which has the steps of a schedule; model.go and fugue.go are the reference model.
//
// Replicas edit and exchange commits over a network that delays,
// duplicates, reorders, drops and partitions. They restart from blocks or snapshots, and
// compact. Writers undo, are removed and return; the others repeat their late edits, and managers
// cut those. Some writers fork their history, and Byzantine members, up to half as many as the
// honest ones, send invalid commits. After the network heals,
// all replicas must have the same state, log and snapshot, and unchanged past versions.
// The state must match a reference model that computes it from all commits.
//
// The package's tests play such schedules on private documents too, with keepers, recoveries, restored backups,
// horizons and lying members, against a reference of the rules of membership and keys.
//
// Only blocks and heads are exchanged: there are no peers and no wire format.
//
// Invariant: the same seed and Options give the same schedule, so every failure can be
// replayed.
package crdttest

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Options shape a schedule. The zero value is usable.
type Options struct {
	// Replicas is the number of honest replicas; 0 is two to four.
	Replicas int
	// Steps is the number of random events; 0 is 20 to 80.
	Steps int
	// Kinds are the kinds of objects that are edited; none is all.
	Kinds []commit.Kind
	// Honest leaves out liars, forks and removals.
	Honest bool
}

// Run plays a schedule. An error names the seed, the step and the failed check.
func Run(seed uint64, o Options) error {
	n, err := newNetwork(seed, o)
	if err != nil {
		return fmt.Errorf("seed %d: %w", seed, err)
	}
	for i := range n.steps {
		if err := n.step(); err != nil {
			return fmt.Errorf("seed %d, step %d: %w", seed, i, err)
		}
	}
	if err := n.heal(); err != nil {
		return fmt.Errorf("seed %d, healed: %w", seed, err)
	}
	return nil
}

// check compares a replica with a model of the commits that it has applied.
func (n *network) check(r *replica) error {
	m := newModel()
	history, err := r.history()
	if err != nil {
		return err
	}
	for _, b := range history {
		if id, _ := commit.IDOf(b.Cid()); n.forged[id] {
			return fmt.Errorf("replica %d: commit %s is forged", r.number, id)
		}
		if err := m.add(b); err != nil {
			return fmt.Errorf("replica %d: %w", r.number, err)
		}
	}
	got, err := json.Marshal(r.doc.View())
	if err != nil {
		return fmt.Errorf("replica %d: %w", r.number, err)
	}
	want, err := json.Marshal(m.view())
	if err != nil {
		return fmt.Errorf("replica %d: model: %w", r.number, err)
	}
	if !bytes.Equal(got, want) {
		return fmt.Errorf("replica %d: state %s, the model says %s", r.number, got, want)
	}
	return r.checkHeads(m)
}

// checkHeads checks that the heads are those commits that no other follows, and are signed.
func (r *replica) checkHeads(m *model) error {
	heads, err := r.doc.Heads()
	if err != nil {
		return err
	}
	followed := make(map[commit.ID]bool)
	for _, n := range m.commits {
		for _, p := range n.Parents {
			followed[p.ID] = true
		}
	}
	if len(heads) != len(m.commits)-len(followed) {
		return fmt.Errorf("replica %d: %d heads, the model has %d", r.number, len(heads), len(m.commits)-len(followed))
	}
	for _, h := range heads {
		n := m.byID[h.ID]
		if n == nil || followed[h.ID] || !commit.Verify(n.Author, r.doc.ID(), h.ID, h.Signature) {
			return fmt.Errorf("replica %d: %s is no head, or not signed", r.number, h.ID)
		}
	}
	return nil
}

package core

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Report is the outcome of [Doc.Apply]. Package crdt documents the fields.
type Report struct {
	Applied  []block.Block
	Rejected []history.Rejection
	Missing  []commit.ID
	Void     []commit.ID
	Restored []commit.ID
	Outside  []commit.ID
	Forks    []Fork
	Disputed bool
}

// Fork is two concurrent commits by one author.
type Fork struct {
	Author   commit.Author
	ID1, ID2 commit.ID
}

// applying is the state of one call of Apply.
type applying struct {
	doc      *Doc
	report   Report
	admitted []*history.Waiter
	batch    rules.Batch
	early    []earlyKeys
}

// Apply merges commits and signed heads, in any order and with duplicates. An error, other than for unsealed edits,
// breaks the document.
func (d *Doc) Apply(blocks []block.Block, heads []history.Head) (Report, error) {
	if err := d.CheckReady("apply to"); err != nil {
		return Report{}, err
	}
	a := &applying{doc: d}
	r := &a.report

	// Every new commit waits at first. One that precedes the horizon never does, so the rejection is passed on here to
	// the commits that wait for it.
	d.waiting.Expect(len(blocks))
	for _, b := range blocks {
		a.receive(b)
	}
	for _, x := range slices.Clone(r.Rejected) {
		if errors.Is(x.Err, history.ErrBeforeHorizon) {
			r.Rejected = d.waiting.RejectChildren(r.Rejected, x.ID)
		}
	}

	for _, h := range heads {
		if err := d.waiting.Authenticate(h); err != nil {
			r.Rejected = append(r.Rejected, history.Rejection{ID: h.ID, Err: err})
		}
	}

	// Admit the commits that a signature now proves, parents first.
	proven, forged := d.waiting.Proven()
	r.Rejected = append(r.Rejected, forged...)
	a.admitted = make([]*history.Waiter, 0, len(proven))
	a.learnAhead(proven)
	for _, w := range proven {
		if !d.waiting.Holds(w) {
			continue // it descends from a rejected commit
		}
		if err := a.admit(w); err != nil {
			r.Rejected = d.waiting.Reject(r.Rejected, w, err)
			continue
		}
		d.waiting.Remove(w)
		a.admitted = append(a.admitted, w)
	}
	a.unlearn()
	r.Disputed = a.batch.Disputed

	if err := a.finish(); err != nil {
		return *r, d.Break(err)
	}
	r.Missing = d.waiting.Missing()
	return *r, nil
}

// receive decodes a block and adds it to the waiting commits.
func (a *applying) receive(b block.Block) {
	d := a.doc
	c, id, err := commit.Decode(b)
	if err == nil && (len(c.Parents) == 0) != (id == d.ID) {
		err = fmt.Errorf("commit %s belongs to another document: %w", id, history.ErrInvalid)
	}
	if err == nil && d.History.IsDropped(c.Gen) && !d.History.Has(id) {
		err = fmt.Errorf("commit %s: %w", id, history.ErrBeforeHorizon)
	}
	if err != nil {
		a.report.Rejected = append(a.report.Rejected, history.Rejection{ID: id, Err: err})
		return
	}
	if !d.History.Has(id) {
		d.waiting.Add(history.Received{ID: id, Block: b, Commit: c})
	}
}

// admit validates and applies a commit whose parents are all applied, or returns why it is invalid.
func (a *applying) admit(w *history.Waiter) error {
	d := a.doc
	parents := d.History.Parents(w.Commit)
	if err := d.checkPlace(w, parents); err != nil {
		return err
	}
	if err := a.add(w.Received, parents, rules.Rules.Admit); err != nil {
		return err
	}
	d.replica.Signatures.Put(w.ID, w.Signature)
	return nil
}

// checkPlace checks a commit's place in the graph.
func (d *Doc) checkPlace(w *history.Waiter, parents []int) error {
	h, c := d.History, w.Commit
	if d.Rules.Excludes(parents) {
		return history.ErrBeforeHorizon
	}

	gen := uint32(0)
	for i, p := range c.Parents {
		n, _ := h.Number(p.ID)
		gen = max(gen, h.Gens[n])
		if err := d.waiting.Vouches(w, i, d.Rules.Origin(n)); err != nil {
			return err
		}
	}
	if c.Gen != uint64(gen)+1 {
		return fmt.Errorf("generation %d does not follow %d: %w", c.Gen, gen, history.ErrInvalid)
	}
	if len(parents) > 0 && versionOf(c) != d.Rules.Version() {
		return fmt.Errorf("it has another version than its document: %w", history.ErrInvalid)
	}
	if !slices.Equal(h.Refs(parents), c.Refs) {
		return fmt.Errorf("its %d refs do not match its history: %w", len(c.Refs), history.ErrInvalid)
	}
	return nil
}

// admission is the method Admit or Repeat of the rules.
type admission func(rules.Rules, history.Received, []int, *rules.Batch) (*commit.Ops, error)

// add passes a commit through the rules into the history, and applies its operations.
func (a *applying) add(c history.Received, parents []int, admit admission) error {
	d, h := a.doc, a.doc.History
	other := h.Fork(c.Commit.Author, parents)
	unseen := h.Unseen(h.Graph.Heads(), parents)

	// The first commit brings its rules. The document stays empty if they reject it.
	r := d.Rules
	if len(parents) == 0 {
		r = d.rulesFor(c.Commit, h)
	}
	ops, err := admit(r, c, parents, &a.batch)
	if err != nil {
		return err
	}
	if len(parents) == 0 {
		d.replace(r, state.NewRoot(), 0)
	}

	n := h.Graph.Len() - 1
	if other >= 0 {
		a.report.Forks = append(a.report.Forks, Fork{c.Commit.Author, h.IDs[other], c.ID})
	}
	if ops != nil {
		d.apply(n, unseen, d.IsVoid(n), ops)
	} else if r.IsLocked(n) {
		d.unopened.keep(c.ID, c.Block)
	}
	return nil
}

// apply applies the operations of commit n to the state.
func (d *Doc) apply(n int, unseen []causal.Span, void bool, ops *commit.Ops) {
	d.markers.Note(n, ops)
	d.State.Apply(n, unseen, void, ops)
}

// finish brings the state up to date.
func (a *applying) finish() error {
	d := a.doc
	from := &Source{doc: d, admitted: a.admitted}
	d.waiting.Trim()
	outside, err := d.EnforceHorizons(from)
	if err != nil {
		return err
	}
	unproven := d.replica.Signatures.Unproven(d.History)
	a.reportOutcomes(outside, unproven)

	if a.batch.IsStale() || len(unproven) > 0 {
		if err := d.rebuildWithout(unproven, from); err != nil {
			return err
		}
	}
	if a.batch.Hidden != nil {
		a.reportHidden()
	}

	if err := d.merge(from); err != nil {
		return err
	}
	d.dropSignatures()
	d.releaseUnopened()
	return nil
}

// reportOutcomes reports each admitted commit as applied or rejected, or returns it to the waiting ones. It also
// reports the older commits that the horizon now excludes.
func (a *applying) reportOutcomes(outside, unproven map[commit.ID]bool) {
	for _, w := range a.admitted {
		switch {
		case outside[w.ID]:
			a.report.Rejected = append(a.report.Rejected, history.Rejection{ID: w.ID, Err: fmt.Errorf("commit %s: %w", w.ID, history.ErrBeforeHorizon)})
			delete(outside, w.ID)
		case unproven[w.ID]:
			a.doc.waiting.Requeue(w)
		default:
			a.report.Applied = append(a.report.Applied, w.Block)
		}
	}
	a.report.Outside = slices.SortedFunc(maps.Keys(outside), commit.ID.Compare)
}

// reportHidden lists the earlier commits whose effect has changed, after the state was computed again.
func (a *applying) reportHidden() {
	h := a.doc.History
	now, fresh := rules.Hidden(a.doc.Rules, a.doc.Rules.Void(h.Graph.Heads())), make(map[commit.ID]bool)
	for _, w := range a.admitted {
		fresh[w.ID] = true
	}
	for _, id := range h.IDs {
		switch {
		case fresh[id]:
		case now[id] && !a.batch.Hidden[id]:
			a.report.Void = append(a.report.Void, id)
		case a.batch.Hidden[id] && !now[id]:
			a.report.Restored = append(a.report.Restored, id)
		}
	}
}

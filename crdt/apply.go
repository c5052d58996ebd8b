package crdt

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Report is the outcome of [Doc.Apply].
type Report struct {
	Applied  []block.Block // parents before children
	Rejected []Rejection
	Missing  []commit.ID // absent parents of waiting commits; up to MissingMax
	Void     []commit.ID // previously applied commits that no longer have an effect
	Restored []commit.ID // in a private document, those that were void or locked and now have an effect
	Outside  []commit.ID // previously applied commits that the horizon now excludes: see Horizon
	Forks    []Fork
	// Disputed reports that a manager known to be removed has changed roles or named a horizon.
	// Such a commit is void, yet its removals, its appointees' commits and its horizon all count.
	Disputed bool
}

// Fork is two concurrent commits by one author. They merge normally, but prove that the
// author's key is in use twice.
type Fork struct {
	Author   commit.Author
	ID1, ID2 commit.ID
}

// Rejection is a commit or head that every replica refuses, and the reason.
type Rejection struct {
	ID  commit.ID
	Err error
}

// Apply merges commits and signed heads, in any order and with duplicates. Authentic commits
// whose parents are present are applied; the rest wait for a later call, up to [WaitingMax]
// bytes. Edits must be sealed ([ErrOpen]); any other error means that the state is lost.
func (d *Doc) Apply(blocks []block.Block, heads []Head) (Report, error) {
	var r Report
	if err := d.checkSealed("apply to"); err != nil {
		return r, err
	}

	// Every new commit waits at first. One that precedes the horizon never does, so the rejection is passed on here to
	// the commits that wait for it.
	d.waiting.expect(len(blocks))
	for _, b := range blocks {
		d.receive(b, &r)
	}
	for _, x := range slices.Clone(r.Rejected) {
		if errors.Is(x.Err, ErrBeforeHorizon) {
			for _, w := range slices.Clone(d.waiting.children[x.ID]) {
				d.reject(w, ErrBeforeHorizon, &r)
			}
		}
	}

	for _, h := range heads {
		d.authenticate(h, &r)
	}

	// Admit the commits that a signature now proves, parents first.
	a := applying{doc: d, report: &r}
	proven := d.proven(&r)
	a.admitted = make([]*waiter, 0, len(proven))
	a.learnAhead(proven)
	for _, w := range proven {
		if d.waiting.commits[w.id] != w {
			continue // it descends from a rejected commit
		}
		if err := a.admit(w); err != nil {
			d.reject(w, err, &r)
			continue
		}
		d.waiting.remove(w)
		a.admitted = append(a.admitted, w)
	}
	a.unlearn()

	if err := a.finish(); err != nil {
		d.broken = err
		return r, err
	}
	r.Missing = d.waiting.missing()
	return r, nil
}

// receive decodes a block and adds it to the waiting commits.
func (d *Doc) receive(b block.Block, r *Report) {
	c, id, err := commit.Decode(b)
	if err == nil && (len(c.Parents) == 0) != (id == d.id) {
		err = fmt.Errorf("commit %s belongs to another document: %w", id, ErrInvalid)
	}
	if err == nil && d.base != nil && c.Gen <= uint64(d.base.gen) && !d.Has(id) {
		err = fmt.Errorf("commit %s: %w", id, ErrBeforeHorizon)
	}
	if err != nil {
		r.Rejected = append(r.Rejected, Rejection{id, err})
		return
	}
	if !d.Has(id) {
		d.waiting.add(&waiter{id: id, block: b, commit: c})
	}
}

// authenticate verifies and keeps the signature of a waiting head.
func (d *Doc) authenticate(h Head, r *Report) {
	w, ok := d.waiting.commits[h.ID]
	if !ok || w.signature != nil {
		return
	}
	if !commit.Verify(w.commit.Author, d.id, h.ID, h.Signature) {
		r.Rejected = append(r.Rejected, Rejection{h.ID, fmt.Errorf("verify head %s: bad signature: %w", h.ID, ErrInvalid)})
		return
	}
	d.waiting.sign(w, h.Signature)
}

// reject drops a commit, and those that wait for it.
func (d *Doc) reject(w *waiter, err error, r *Report) {
	list := []*waiter{w}
	for len(list) > 0 {
		w := list[len(list)-1]
		list = list[:len(list)-1]
		if !d.waiting.remove(w) {
			continue
		}
		r.Rejected = append(r.Rejected, Rejection{w.id, fmt.Errorf("commit %s: %w", w.id, err)})
		cause := ErrInvalid
		if errors.Is(err, ErrBeforeHorizon) {
			cause = ErrBeforeHorizon
		}
		err = fmt.Errorf("an ancestor was rejected: %w", cause)
		list = append(list, d.waiting.children[w.id]...)
	}
}

// applying is the state of one call of Apply.
type applying struct {
	doc       *Doc
	report    *Report
	admitted  []*waiter
	void      []commit.ID // commits that were applied and have become void
	early     []earlyKeys
	noControl commit.Control // that of most edits
	plaintext []byte         // a buffer for the operations of one edit
	// hidden is not nil if the state of a private document must be computed again. It holds the commits that had no
	// effect until then.
	hidden map[commit.ID]bool
}

// stale reports whether the state must be computed again.
func (a *applying) stale() bool { return len(a.void) > 0 || a.hidden != nil }

// admit validates and applies a commit whose parents are all applied, or returns why it is invalid.
func (a *applying) admit(w *waiter) error {
	d, h, c := a.doc, a.doc.history, w.commit
	parents := h.parents(c)
	if h.horizons.Current() >= 0 && parents[0] < h.horizons.Current() {
		return ErrBeforeHorizon
	}

	// Check the commit's place in the graph. These rules are the same in both versions of the format.
	gen := uint32(0)
	for i, p := range c.Parents {
		n, _ := h.number(p.ID)
		gen = max(gen, h.gens[n])
		if err := d.vouches(w, i, d.originOf(n)); err != nil {
			return err
		}
	}
	if c.Gen != uint64(gen)+1 {
		return fmt.Errorf("generation %d does not follow %d: %w", c.Gen, gen, ErrInvalid)
	}
	if len(parents) > 0 && (c.Envelope != nil) != d.Private() {
		return fmt.Errorf("it has another version than its document: %w", ErrInvalid)
	}
	if !slices.Equal(h.refs(parents), c.Refs) {
		return fmt.Errorf("its %d refs do not match its history: %w", len(c.Refs), ErrInvalid)
	}

	// Check the content and the author's role, as of the commit's parents.
	if c.Envelope != nil {
		return a.admitPrivate(w, parents)
	}
	ops, err := parseOps(c)
	if err != nil {
		return errors.Join(ErrInvalid, err)
	}
	role := h.roleOf(c, parents)
	if role < commit.Write {
		return fmt.Errorf("author %s lacks the write role: %w", c.Author, ErrRole)
	}
	a.apply(w, parents, role, ops)
	return nil
}

// apply applies a valid commit.
func (a *applying) apply(w *waiter, parents []int, role commit.Role, ops *commit.Ops) {
	d, h, c := a.doc, a.doc.history, w.commit
	if other := h.fork(c.Author, parents); other >= 0 {
		a.report.Forks = append(a.report.Forks, Fork{c.Author, h.ids[other], w.id})
	}
	unseen := h.unseen(h.graph.Heads(), parents)
	n := h.add(c.Author, parents)
	h.name(n, w.id)
	if w.signature != nil {
		d.signed[w.id] = w.signature
	}
	if role == commit.Manage && slices.ContainsFunc(ops.Document, governs) && h.isVoid(h.graph.Heads(), n) {
		a.report.Disputed = true
	}
	for _, g := range grants(c, n, role, ops) {
		a.grant(g)
	}
	h.undoes(n, ops)
	h.trackHorizons(d.id, n, parents, role, ops)
	if len(a.void) == 0 { // else finish recomputes the whole state
		void := h.isVoid(h.graph.Heads(), n)
		d.apply(&step{history: h, commit: n, unseen: unseen, void: void}, ops)
	}
}

// grant records a change of role. A removal voids the member's concurrent commits.
func (a *applying) grant(g grant) {
	h := a.doc.history
	if g.role >= commit.Write {
		h.grant(g)
		return
	}
	before := h.Void(h.graph.Heads())
	h.grant(g)
	for _, c := range h.Void(h.graph.Heads()) {
		if _, ok := slices.BinarySearch(before, c); !ok {
			a.void = append(a.void, h.ids[c])
		}
	}
}

// finish brings the state up to date.
func (a *applying) finish() error {
	d := a.doc
	from := &source{doc: d, admitted: a.admitted}
	d.waiting.trim()
	outside, err := d.enforceHorizons(from)
	if err != nil {
		return err
	}
	unproven := d.unproven()
	a.reportOutcomes(outside, unproven)
	if a.stale() || len(unproven) > 0 {
		ids := slices.DeleteFunc(slices.Clone(d.history.ids), func(id commit.ID) bool { return unproven[id] })
		if err := d.rebuild(ids, from); err != nil {
			return err
		}
		if _, err := d.settleHorizons(from); err != nil {
			return err
		}
		a.report.Void = slices.DeleteFunc(a.void, func(id commit.ID) bool { return unproven[id] || outside[id] })
	}
	if a.hidden != nil {
		a.reportHidden()
	}
	d.merge()
	d.dropSignatures()
	d.releaseUnopened()
	return nil
}

// reportOutcomes reports each admitted commit as applied or rejected, or returns it to the waiting ones. It also
// reports the older commits that the horizon now excludes.
func (a *applying) reportOutcomes(outside, unproven map[commit.ID]bool) {
	for _, w := range a.admitted {
		switch {
		case outside[w.id]:
			a.report.Rejected = append(a.report.Rejected, Rejection{w.id, fmt.Errorf("commit %s: %w", w.id, ErrBeforeHorizon)})
			delete(outside, w.id)
		case unproven[w.id]:
			a.doc.waiting.requeue(w)
		default:
			a.report.Applied = append(a.report.Applied, w.block)
		}
	}
	a.report.Outside = slices.SortedFunc(maps.Keys(outside), commit.ID.Compare)
}

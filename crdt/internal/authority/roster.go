// Package authority decides the roles in a private document, from its amendments alone. An amendment is a commit that
// grants or revokes roles. Amendments are not encrypted and link to each other, so they prove roles without the edits.
// Read roster.go first; view.go applies the rules below, and check.go validates a new amendment.
//
// Roles are read < write < manage < owner < recovery. A revocation has a cut: the commits that it keeps.
//
//  1. An amendment's power is the highest role among its author's valid grants in its ancestors, leaving out those
//     ended by a revocation whose cut lacks it.
//  2. A grant is valid in the first commit, or if its amendment's power is at least that role and at least manage.
//     Write suffices if the grant that gives the power is of the same person: writers link their own devices.
//  3. A revocation ends every valid grant to its target, concurrent ones too, but none in or after its own commit, if
//     its power is at least manage and above the grant's role.
//  4. An edit is valid if its author has a valid grant of write or more, even a later one, and all revocations that
//     end this grant keep the edit.
//
// A device's role is its highest valid grant that is not ended. So equals cannot remove each other, and only the
// recovery key removes an owner.
//
// Invariant: a role's grants depend only on higher roles and on their ancestors, so there are no cycles. No ID,
// generation, clock or order of arrival decides anything.
package authority

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Errors of Check.
var (
	// ErrRole means that an amendment's author lacks the role for it.
	ErrRole = errors.New("not allowed")
	// ErrInvalid means that an amendment breaks another rule.
	ErrInvalid = errors.New("invalid amendment")
)

// Entry is an amendment in a Roster.
type Entry struct {
	ID     commit.ID
	Author commit.Author
	Block  block.Block
	*commit.Amendment

	past Set // its ancestors and itself
	cut  Set // of its revocation
}

// Past returns the entry and its ancestors.
func (e *Entry) Past() Set { return e.past }

// Roster is the DAG of a document's amendments. They are numbered in order of arrival. The zero Roster is empty. It is
// not safe for concurrent use, since View keeps a cache.
type Roster struct {
	entries []*Entry
	index   map[commit.ID]int
	all     Set
	latest  *View // of all amendments at the last call that asked for them, or nil
}

// Len returns the number of amendments.
func (r *Roster) Len() int { return len(r.entries) }

// Entry returns an amendment by number.
func (r *Roster) Entry(i int) *Entry { return r.entries[i] }

// IsDelegated reports whether the first commit is here, and does not make its author an owner.
func (r *Roster) IsDelegated() bool {
	return r.Len() > 0 && !r.entries[0].MakesOwner(r.entries[0].Author)
}

// All returns the set of all amendments.
func (r *Roster) All() Set { return r.all }

// Has reports whether the roster has an amendment.
func (r *Roster) Has(id commit.ID) bool {
	_, ok := r.index[id]
	return ok
}

// Clone returns a roster that grows independently.
func (r *Roster) Clone() *Roster {
	c := &Roster{entries: slices.Clone(r.entries), index: maps.Clone(r.index), all: r.all}
	if r.latest != nil {
		c.latest = new(*r.latest)
		c.latest.roster = c
	}
	return c
}

// Past returns the amendments with these IDs and their ancestors. ok is false if one is unknown.
func (r *Roster) Past(ids []commit.ID) (s Set, ok bool) {
	for _, id := range ids {
		i, ok := r.index[id]
		if !ok {
			return "", false
		}
		s = s.Union(r.entries[i].past)
	}
	return s, true
}

// Latest returns the amendments of a set that no other follows, sorted.
func (r *Roster) Latest(s Set) []commit.ID {
	var ids []commit.ID
	var covered Set
	for i := len(r.entries) - 1; i >= 0 && covered != s; i-- {
		if s.Has(i) && !covered.Has(i) {
			ids, covered = append(ids, r.entries[i].ID), covered.Union(r.entries[i].past)
		}
	}
	slices.SortFunc(ids, commit.ID.Compare)
	return ids
}

// Add adds an amendment that View.Check has accepted.
func (r *Roster) Add(e Entry) {
	before, _ := r.Past(e.After)
	e.past, e.cut = before.With(len(r.entries)), before
	if v := e.Revocation; v != nil && len(v.Cut) > 0 {
		e.cut, _ = r.Past(v.CutAmendments)
	}
	if r.index == nil {
		r.index = make(map[commit.ID]int)
	}
	r.index[e.ID], r.all = len(r.entries), r.all.With(len(r.entries))
	r.entries = append(r.entries, &e)
}

// Prove verifies and adds an amendment that comes without the document's other commits. Its ancestors must have been
// added. A known amendment is ignored.
func (r *Roster) Prove(doc commit.ID, b block.Block) error {
	c, id, err := commit.Decode(b)
	if err != nil || r.Has(id) {
		return err
	}
	if c.Envelope == nil || (c.Gen == 1) != (id == doc) {
		return fmt.Errorf("commit %s belongs to another document: %w", id, ErrInvalid)
	}
	control, err := commit.ParseControl(c)
	if err != nil {
		return err
	}
	a := control.Amendment
	if a == nil {
		return fmt.Errorf("commit %s changes no membership: %w", id, ErrInvalid)
	}
	before, ok := r.Past(a.After)
	if !ok || (len(a.After) == 0) != (id == doc) {
		return fmt.Errorf("commit %s lacks its ancestors: %w", id, ErrInvalid)
	}
	if err := commit.VerifyAmendment(doc, c, a); err != nil {
		return err
	}
	if err := r.View(before).Check(c.Author, a); err != nil {
		return err
	}
	r.Add(Entry{ID: id, Author: c.Author, Block: b, Amendment: a})
	return nil
}

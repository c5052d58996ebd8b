// Package blame finds the commit that has last changed a value, and so its author.
//
// The state tags each value with the commit that wrote it, so nothing is stored or loaded for this purpose. A removal
// leaves no tag, so removals.go reads the later commits when a question needs them. undone.go looks behind undos.
//
// Invariant: a named author has signed the change, in a commit that repeats no other's. In any other case the result
// says why the author is unknown.
package blame

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// Reason says why an author is unknown.
type Reason string

// The reasons, which package crdt documents.
const (
	Unwritten  Reason = "unwritten"
	Compacted  Reason = "compacted"
	Rewritten  Reason = "rewritten"
	Concurrent Reason = "concurrent"
	Outdated   Reason = "outdated"
)

// Result is a commit, or else a reason.
type Result struct {
	Commit  commit.ID
	Author  commit.Author
	Person  commit.Person
	Wall    uint64
	Unknown Reason
}

// Finder finds the authors in one document.
type Finder struct {
	doc      *core.Doc
	removals removals
}

// NewFinder returns a Finder that has read nothing yet.
func NewFinder(d *core.Doc) *Finder { return &Finder{doc: d} }

// Reset drops the commits that were read. It must follow a replay.
func (f *Finder) Reset() { f.removals = removals{} }

// Find returns the last change of the value at a path, as a version shows it. Edits must be sealed.
func (f *Finder) Find(heads []commit.ID, path []string) (Result, error) {
	h := f.doc.History
	version, err := h.Version(heads)
	if err != nil {
		return Result{}, err
	}
	firstUnseen, ok := f.doc.ChangedFrom(version)
	if !ok {
		return Result{Unknown: Outdated}, nil
	}

	// Only the present state has tags. They hold for the version unless a commit outside it has changed the value.
	parts := partsOf(path)
	changes, err := f.changes(parts, firstUnseen)
	if err != nil {
		return Result{}, err
	}
	if f.lacksAny(version, changes) {
		return Result{Unknown: Outdated}, nil
	}

	// A register shows the value of one commit, whatever was concurrent with that.
	shown := f.shown(path)
	if shown == nil {
		return Result{Unknown: Unwritten}, nil
	}
	if shown.Name.Kind == commit.Register {
		n, err := f.creatorOf(shown)
		if err != nil {
			return Result{}, err
		}
		return f.describe(n)
	}
	if len(changes) == 0 && len(path) == 0 && !h.Compacted() { // the root holds only records
		return Result{Unknown: Unwritten}, nil
	}
	if len(changes) == 0 {
		return Result{Unknown: Compacted}, nil
	}
	return f.lastOfMerged(parts, slices.Max(changes))
}

// lastOfMerged is Find for a value that merges edits, of which one is known. Its last author must have seen all other
// changes, or a writer could hide an edit behind that author's by backdating it.
func (f *Finder) lastOfMerged(parts [][]state.Name, known int) (Result, error) {
	seen, _ := f.doc.History.Graph.Base(known)
	changes, err := f.changes(parts, seen+1)
	if err != nil {
		return Result{}, err
	}
	if last := slices.Max(changes); f.isUndo(last) {
		return f.lastStanding(parts, last)
	}
	return f.lastOf(changes)
}

// lastOf describes the change that has seen all others.
func (f *Finder) lastOf(changes []int) (Result, error) {
	last := slices.Max(changes)
	if f.lacksAny([]int{last}, changes) {
		return Result{Unknown: Concurrent}, nil
	}
	return f.describe(last)
}

// partsOf returns the paths of all objects that decide what readers see at a path: each kind under the key, a text's
// marks, and the start record of a converted counter.
func partsOf(path []string) (parts [][]state.Name) {
	if len(path) == 0 {
		return [][]state.Name{nil}
	}
	var parent []state.Name
	for _, key := range path[:len(path)-1] {
		parent = append(parent, state.Name{Key: key, Kind: commit.Map})
	}

	key := path[len(path)-1]
	names := []state.Name{state.MarksName(key), {Key: docitem.StartPrefix + key, Kind: commit.Map}}
	for kind := commit.Map; kind <= state.LastKind; kind++ {
		names = append(names, state.Name{Key: key, Kind: kind})
	}
	for _, name := range names {
		parts = append(parts, append(slices.Clip(parent), name))
	}
	return parts
}

// shown returns the object that readers see at a path, or nil.
func (f *Finder) shown(path []string) *state.Object {
	for kind := commit.Map; kind <= state.LastKind; kind++ {
		if o := f.doc.State.Object(kind, path); o.IsThere() {
			return o
		}
	}
	return nil
}

// changes returns the valid commits that have changed some objects. It may omit overwritten ones, and the removals
// before commit first.
func (f *Finder) changes(parts [][]state.Name, first int) (commits []int, err error) {
	if err := f.removals.read(f.doc, first); err != nil {
		return nil, err
	}
	for _, part := range parts {
		commits = f.doc.State.Root.Descend(part).AppendWriters(commits)
		commits = f.removals.root.appendAffecting(commits, part)
	}
	idle, err := f.idleMigrations(parts)
	if err != nil {
		return nil, err
	}
	void := f.doc.Rules.Void(f.doc.History.Graph.Heads())
	return slices.DeleteFunc(commits, func(n int) bool { return idle[n] || history.Has(void, n) }), nil
}

// idleMigrations returns the migrations that have only recorded their run. Only the root contains those records.
func (f *Finder) idleMigrations(parts [][]state.Name) (map[int]bool, error) {
	if len(parts[0]) > 0 {
		return nil, nil
	}
	idle := make(map[int]bool)
	records := f.doc.State.Root.Descend([]state.Name{{Key: docitem.NamesKey, Kind: commit.Map}})
	for _, n := range records.AppendWriters(nil) {
		if n == 0 { // it may be a base
			continue
		}
		ops, err := f.doc.Ops(n)
		if err != nil {
			return nil, err
		}
		idle[n] = marker.IsIdle(ops)
	}
	return idle, nil
}

// lacksAny reports whether one of the commits is outside a version.
func (f *Finder) lacksAny(version, commits []int) bool {
	h := f.doc.History
	slices.Sort(commits)
	return slices.ContainsFunc(h.Unseen(h.Graph.Heads(), version), func(s causal.Span) bool {
		i, _ := slices.BinarySearch(commits, s.First)
		return i < len(commits) && commits[i] < s.End
	})
}

// describe returns the author of commit n, unless that commit stands for the edits of others.
func (f *Finder) describe(n int) (Result, error) {
	d := f.doc
	if n == 0 && d.History.Compacted() {
		return Result{Unknown: Compacted}, nil
	}
	b, err := d.Source().Block(d.History.IDs[n])
	if err != nil {
		return Result{}, err
	}
	c, id, err := commit.Decode(b)
	if err != nil {
		return Result{}, err
	}
	ops, err := d.OpsOf(c)
	if err != nil {
		return Result{}, err
	}

	// Corrections and the edits that a recovery applies again are written as undos too.
	isUndo := slices.ContainsFunc(ops.Document, func(op commit.Op) bool { return op.Code == commit.OpUndo })
	if isUndo || marker.Of(ops) != "" {
		return Result{Unknown: Rewritten}, nil
	}
	return Result{Commit: id, Author: c.Author, Person: d.Rules.Person(c.Author), Wall: c.Wall}, nil
}

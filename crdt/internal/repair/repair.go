// Package repair computes the edits that make a migration count once.
//
// A migration merges as ordinary edits, since the merge rules are fixed. Two concurrent runs therefore add up, and a
// conversion hides a concurrent edit of its register. One member then writes a repair: ordinary edits too, whose marker
// names the migration. The commits alone thus show which repairs are missing.
//
// A run is one member's execution of a migration, and its rivals are the concurrent runs of the same migration. A
// conversion is a migration that only changes a value's kind. A marker is a string that tells the commits of migrations
// and repairs from a user's edits. The steward of a run is the member that repairs it, normally its author.
//
// For example, a migration turns each line into a task, and adds their number to a counter. Ann deletes "book" from the
// lines "pack" and "book", and migrates. Bob's laptop was off, and migrates both lines. The merged runs show both tasks
// and a count of 1 + 2 = 3. Suppose that Bob's run ranks higher, as a register's value would. Two repairs follow:
//
//  1. Ann's correction withdraws her run, and so subtracts 1. Rank alone decides that, as in release 0.4.0, because
//     members of both releases must agree on who withdraws.
//  2. Ann's run has seen an edit that Bob's has not, so his is outdated. His update adds the difference between their
//     results: it subtracts 1, and hides the task "book".
//
// The document then has the task "pack" and a count of 1, in whichever order the repairs are written. If Bob ran 0.4.0,
// which writes no updates, Ann would write that one too.
//
// Read repair.go first, then changeset.go and correct.go. sequence.go and merge.go correct texts and lists, carry.go
// handles the edits of a converted register, and revive.go void migrations. reading.go finds the run that has read the
// newer content; update.go, items.go and restore.go give the document its result. twins.go withdraws the merges of
// a twin that have lost, and lineend.go repairs the ends of lines after an undo.
//
// Invariant: among replicas with the same commits only one adds to an object for a migration, and it does so once.
package repair

import (
	"slices"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// These markers begin like marker.Carry, so that earlier releases take them for repairs.
const (
	updatePrefix    = marker.Carry + ".update"
	restorePrefix   = marker.Carry + ".restore"
	reinstatePrefix = marker.Carry + ".reinstate"
)

// TargetOf returns the commit that a repair's marker names, or the zero ID.
func TargetOf(marker string) commit.ID {
	_, text, _ := strings.Cut(marker, ":")
	c, _ := cid.Decode(text)
	id, _ := commit.IDOf(c)
	return id
}

// Doc is a replica. It refers to commits by their numbers in Graph.
type Doc struct {
	History
	State
	Editor
	Graph   *causal.Graph
	IDs     []commit.ID
	Tips    []int // the version that the state shows
	Author  commit.Author
	Writers []commit.Author // the members that make repairs, Author among them

	plans map[string][]*plan // that were applied in this Run, by PathKey
}

// History reads commits. If one cannot be read it appears empty, and the caller of Run discards the edits.
type History interface {
	AuthorOf(n int) commit.Author
	// Beats ranks commits like the values of a register.
	Beats(a, b int) bool
	IsVoid(version []int, n int) bool
	// MarkOf returns a commit's marker, which is "" for ordinary edits.
	MarkOf(n int) string
	Ops(n int) *commit.Ops
}

// State reads the objects, without the edits of the Editor.
type State interface {
	// Object returns nil if there is none.
	Object(path []Name) *Object
	Outline(path []Name) []sequence.Stretch
	// Content returns the values of a version, without those of deleted items.
	Content(version []int) []Leaf
	Record(twin string) receipt.Record
}

// Editor collects the repairs.
type Editor interface {
	// Begin sets the marker of the next edits, and reports whether the object at a path is still unedited in this Run.
	Begin(path []Name, marker string) bool
	Add(path []Name, op commit.Op)
	// Rebase applies edits to a text. Both lists of runs start from one content: theirs lead to the text, and edits to
	// edited.
	Rebase(path []Name, theirs, edits []sequence.Run, edited []rune)
	// MoveMarks moves the ends of formats from some code points, by their numbers, to places in the edited text.
	MoveMarks(path []Name, to map[int]anchor.Place)
}

// Leaf is a register, counter, text or list in some version.
type Leaf struct {
	Path   []Name
	Data   string // as in an operation
	Amount state.Sum
}

// Name identifies an object in its map.
type Name = state.Name

// Object is the state of an object.
type Object struct {
	Kind commit.Kind
	Live bool
	Made []Dot // of the operations that keep it while it is empty
	Dots []Dot // of a counter, or of a register with the winner first
	// Part returns elements of a text or list, as an insertion holds them.
	Part func(pos, n int) string
	Len  int
}

// Dot is a value or an addition that no later commit has removed.
type Dot struct {
	Commit int
	Value  string
	Delta  int64
}

func (o *Object) isThere() bool  { return o != nil && o.Live }
func (o *Object) hasValue() bool { return o != nil && len(o.Dots) > 0 }
func (o *Object) winner() string { return o.Dots[0].Value }
func (o *Object) ordered() bool  { return o.Part != nil }

// content returns all elements of a text or list, which may be nil.
func (o *Object) content() string {
	if o == nil {
		return ""
	}
	return o.Part(0, o.Len)
}

// Leaf returns the value of an object that is no map.
func (o *Object) Leaf(path []Name) Leaf {
	switch {
	case o.ordered():
		return Leaf{Path: path, Data: o.content()}
	case o.Kind == commit.Register && o.hasValue():
		return Leaf{Path: path, Data: o.winner()}
	}
	return Leaf{Path: path, Amount: o.total()}
}

func (o *Object) total() (sum state.Sum) {
	for _, d := range o.Dots {
		sum.Add(d.Delta)
	}
	return sum
}

func (d *Doc) mayCorrect(a commit.Author) bool { return slices.Contains(d.Writers, a) }

func (d *Doc) clear(path []Name) { d.Add(path, commit.Op{Code: commit.OpClear}) }

func (d *Doc) delete(path []Name, pos, n int) {
	d.Add(path, commit.Op{Code: commit.OpDelete, Pos: pos, Count: n})
}

// Run makes the repairs that the author owes for some marked commits, given in ascending order. It reports false if some
// must wait until these edits are applied.
func Run(d *Doc, marked []int) (complete bool) {
	if len(marked) == 0 {
		return true
	}

	d.plans = make(map[string][]*plan)
	all := d.changesetsAround(marked)
	r := newRanking(d, all)
	complete = true

	// All corrections come first, since an update edits the texts that they have left.
	var updates []*update
	for _, n := range marked {
		own := all.byCommit[n]
		if own == nil || own.first() != n {
			continue
		}
		for _, e := range own.effects {
			c := &correction{ranking: r, own: own, path: e.path, target: d.Object(e.path)}
			c.correct()
			complete = complete && !c.deferred
		}
		if u := r.newUpdate(own); u != nil {
			updates = append(updates, u)
		}
	}

	for _, u := range updates {
		u.run()
		complete = complete && !u.deferred
	}
	return complete
}

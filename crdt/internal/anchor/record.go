// Package anchor stores the marks of a text in ordinary registers, and finds them in its present state.
//
// Characters have no IDs, so a record names them as a cursor does: by their positions in a version. An [Index] replays
// the text's log once to identify them, and then moves the marks with each change. After a compaction the trail
// stands in for the dropped versions.
//
// Read record.go first, then index.go. undo.go moves marks to the copies that an undo inserts across a horizon,
// which copies.go finds.
//
// Invariant: the marks depend only on the commits, not on their order of arrival or on where the history begins.
package anchor

import (
	"crypto/sha256"
	"encoding/base64"
	"math"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/internal/base/marks"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// A record is the bytes in the register of a mark's ID. Numbers are unsigned varints.
//
//	layout, growth, clock, start, end
//	name, value    each with its length
//	heads          32 bytes each: the version in which start and end count
type record struct {
	marks.Mark
	heads []commit.ID
}

// The layouts. Readers pass over any but layoutStamped.
const (
	layoutDraft   = 0 // it lacks its heads: a commit cannot name itself, so the text's edits must be sealed first
	layoutStamped = 1
)

// Write is an operation on the register of a mark.
type Write struct {
	ID string
	Op commit.Op
}

func set(id string, value []byte) Write { return Write{id, commit.Op{Code: commit.OpSet, Data: value}} }

// Clear returns the write that removes a mark.
func Clear(id string) Write { return Write{id, commit.Op{Code: commit.OpClear}} }

// Draft returns the write of a mark, which needs [Stamp] before it enters a commit.
func Draft(id string, m marks.Mark) Write {
	var b []byte
	for _, n := range []int{layoutDraft, int(m.Growth), m.Clock, m.Start.Pos, m.End.Pos} {
		b = pack.AppendUint(b, n)
	}
	b = pack.AppendSized(b, m.Name)
	b = pack.AppendSized(b, m.Value)
	value, _ := commit.AppendValue(nil, b) // any bytes are valid
	return set(id, value)
}

// IsDraft reports whether an operation on a mark's register stems from [Draft].
func IsDraft(op commit.Op) bool {
	if op.Code != commit.OpSet {
		return false
	}
	b, _ := commit.Value(op.Data).([]byte)
	return len(b) > 0 && b[0] == layoutDraft
}

// Stamp completes a draft with the version of its positions.
func Stamp(op commit.Op, heads []commit.ID) commit.Op {
	b := append([]byte{layoutStamped}, commit.Value(op.Data).([]byte)[1:]...)
	for _, id := range heads {
		b = append(b, id[:]...)
	}
	op.Data, _ = commit.AppendValue(nil, b)
	return op
}

// decode reads a register's encoded value, which any writer may have made up.
func decode(id, value string) (rec record, ok bool) {
	b, _ := commit.Value([]byte(value)).([]byte)
	r := pack.NewReader(b)
	layout := r.UpTo(layoutStamped)
	style := &marks.Style{ID: id}
	style.Growth = marks.Growth(r.UpTo(int(marks.AtBothEnds)))
	style.Clock = r.UpTo(marks.ClockMax)
	start := r.UpTo(math.MaxInt32)
	end := r.UpTo(math.MaxInt32)
	style.Name = string(r.Sized())
	style.Value = string(r.Sized())
	rec.heads = make([]commit.ID, min(r.Len()/len(commit.ID{}), commit.ParentsMax))
	for i := range rec.heads {
		copy(rec.heads[i][:], r.Bytes(len(commit.ID{})))
	}
	r.End()
	rec.Mark = marks.New(style, start, end)
	isWhole := r.Err() == nil && layout == layoutStamped && len(rec.heads) > 0
	return rec, isWhole && id != "" && start < end && style.Check() == nil
}

// Edit is a change of a text's marks.
type Edit struct {
	Old, New marks.Set      // of the text that the author has edited, after the author's splices
	Runs     []sequence.Run // compare that text with the resulting one, which has the edits that have arrived meanwhile
	Splices  []marks.Splice // the author's
	Author   commit.Author
	Editor   string
	Heads    []commit.ID // that the edit follows
	Exists   func(id string) bool
}

// A mark's ID has these bytes in base 64, and then the name of its editor. Its author comes first, so that one author wins
// all ties of two concurrent edits.
const (
	idAuthorSize = 3
	idHashSize   = 9
)

// echoPrefix begins the ID of an echo, and makes it lose every tie.
const echoPrefix = "~"

func (e Edit) authorPrefix() string {
	return base64.RawURLEncoding.EncodeToString(e.Author[:idAuthorSize])
}

// isOwn reports whether the editor has made a mark, or is making it.
func (e Edit) isOwn(m marks.Mark) bool {
	id := strings.TrimPrefix(m.ID, echoPrefix)
	editor := id[min(len(id), base64.RawURLEncoding.EncodedLen(idAuthorSize+idHashSize)):]
	return id == "" || (strings.HasPrefix(id, e.authorPrefix()) && editor == e.Editor)
}

// echoes returns marks for the typed text that has a format only through the mark of another editor, whose undo would
// take it away. An echo has the clock of that mark, so it yields to whatever outranks the mark.
func (e Edit) echoes() (list []marks.Mark) {
	if e.New.IsZero() {
		return nil
	}
	var typed marks.Set
	for _, s := range e.Splices {
		typed = typed.Moved(s).Replace(nil, []marks.Mark{marks.New(new(marks.Style), s.Pos, s.Pos+s.New)})
	}

	for _, t := range typed.All() {
		for _, span := range e.New.Spans(t.Start.Pos, t.End.Pos) {
			for _, m := range e.winnersOn(span) {
				if !e.isOwn(m) && m.Name != marks.EmbedName {
					list = append(list, e.echoOf(m, span))
				}
			}
		}
	}
	return list
}

// winnersOn returns, for each name, the best mark that gives a span its value. The editor's own wins a tie.
func (e Edit) winnersOn(span marks.Span) (list []marks.Mark) {
	for _, m := range e.New.Touching(span.Start+1, span.End-1) {
		if m.IsEmpty() || m.Value != span.Value(m.Name) {
			continue
		}
		switch i := slices.IndexFunc(list, func(best marks.Mark) bool { return best.Name == m.Name }); {
		case i < 0 && m.Value == "" && len(list) >= marks.AttributesMax: // a writer can pile up removals without limit
		case i < 0:
			list = append(list, m)
		case m.Clock > list[i].Clock, m.Clock == list[i].Clock && e.isOwn(m):
			list[i] = m
		}
	}
	return list
}

func (e Edit) echoOf(m marks.Mark, span marks.Span) marks.Mark {
	style := &marks.Style{Attribute: m.Attribute, Clock: m.Clock, ID: echoPrefix}

	// An echo loses ties, so it needs a higher clock where its mark has won one.
	ties := func(o marks.Mark) bool { return o.Name == m.Name && o.Clock == m.Clock && o.Value != m.Value }
	if m.Clock < marks.ClockMax-1 && slices.ContainsFunc(e.New.Touching(span.Start+1, span.End-1), ties) {
		style.Clock++
	}

	if m.Growth != marks.Nowhere || m.End.Pos > span.End {
		style.Growth = marks.AtEnd // the next letter then needs none
	}
	return marks.New(style, max(span.Start, m.Start.Pos), min(span.End, m.End.Pos))
}

// Writes returns the writes of the edit. It shortens and drops only the author's own marks. A shortened record of
// another's would outlast that member's undo or removal, and a dropped one could not grow again by that member's undo.
func (e Edit) Writes() (writes []Write) {
	removed, added := marks.Difference(e.Old, e.New)
	own := e.authorPrefix()
	shortened := make(map[string]bool)
	rebased := marks.Of(append(added, e.echoes()...)).Moved(splicesOf(e.Runs)...)
	for i, m := range rebased.All() {
		shortened[m.ID] = true
		switch {
		case m.IsEmpty():
		case m.ID == "", m.ID == echoPrefix:
			writes = append(writes, Draft(m.ID+own+e.hash(m, i)+e.Editor, m))
		case strings.HasPrefix(m.ID, own) && e.Exists(m.ID):
			writes = append(writes, Draft(m.ID, m))
		}
	}
	for _, m := range removed {
		isOwn := strings.HasPrefix(strings.TrimPrefix(m.ID, echoPrefix), own)
		if !shortened[m.ID] && e.Exists(m.ID) && (isOwn || !e.outranks(m)) {
			writes = append(writes, Clear(m.ID))
		}
	}
	return writes
}

// outranks reports whether the edit has a better mark in the place of a removed one.
func (e Edit) outranks(removed marks.Mark) bool {
	isBetter := func(m marks.Mark) bool { return m.Name == removed.Name && m.Clock > removed.Clock }
	return slices.ContainsFunc(e.New.Touching(removed.Start.Pos, removed.End.Pos), isBetter)
}

// hash returns the part of an ID that differs between the marks of one author.
func (e Edit) hash(m marks.Mark, number int) string {
	stamped := Stamp(Draft("", m).Op, e.Heads)
	sum := sha256.Sum256(pack.AppendUint(stamped.Data, number))
	return base64.RawURLEncoding.EncodeToString(sum[:idHashSize])
}

// splicesOf returns the insertions of runs before their deletions, so an anchor keeps its order with both.
func splicesOf(runs []sequence.Run) []marks.Splice {
	var insertions, deletions []marks.Splice
	pos := 0
	for _, r := range runs {
		if !r.Was {
			insertions = append(insertions, marks.Splice{Pos: pos, New: r.N})
		} else if !r.Is {
			deletions = append(deletions, marks.Splice{Pos: pos, Old: r.N})
		}
		pos += r.N
	}
	slices.Reverse(deletions)
	return append(insertions, deletions...)
}

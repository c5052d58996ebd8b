package anchor

import (
	"cmp"
	"encoding/base64"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
	"github.com/p2pnode/p2pnode/crdt/internal/trail"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// Text is a text with its document's history.
type Text struct {
	Sequence *sequence.Sequence
	Graph    *causal.Graph
	Judge    sequence.Judge
	Numbers  func(heads []commit.ID) (version []int, ok bool)
	Trail    *trail.Trail // or nil
	Path     string       // in the trail
}

// Register is the stored form of a mark.
type Register struct {
	ID     string
	Value  string // encoded; "" if the register is empty
	Commit int    // that wrote it
}

// Index finds the marks of one text. Its methods need all commits sealed and merged.
type Index struct {
	text    Text
	tracker sequence.Tracker
	locator *trail.Locator // nil until a version is compacted

	// As of the last Reset or Update.
	pinned  map[string]*pinned // by ID
	set     marks.Set
	follows bool
}

// pinned is a mark whose characters are identified.
type pinned struct {
	Register
	style      *marks.Style
	start, end pin
}

// A pin is an anchor that needs no version.
type pin struct {
	element sequence.Element
	side    marks.Side // Gone means before the element: the anchor's own was deleted before the horizon
	atEdge  bool       // of the text, without an element
}

// NewIndex returns an index that needs a Reset before its first Update.
func NewIndex(t Text) *Index { return &Index{text: t, tracker: t.Sequence.Track(t.Graph, t.Judge)} }

// Follows reports whether the index is ready for an Update.
func (x *Index) Follows() bool { return x.follows }

// Pause records that the index may have missed changes, and needs a Reset.
func (x *Index) Pause() { x.follows = false }

// Find returns the present marks of registers. It omits those that are malformed or name an unknown version.
func (x *Index) Find(registers []Register) []marks.Mark { return x.present(x.pin(registers)) }

// Reset returns the marks of all registers, and makes them the state that Update continues.
func (x *Index) Reset(registers []Register) marks.Set {
	list := x.pin(registers)
	x.pinned = make(map[string]*pinned, len(list))
	for _, p := range list {
		x.pinned[p.ID] = p
	}
	x.set = marks.Of(x.present(list))
	x.follows = true
	return x.set
}

// Update returns the marks after splices, which are in ascending order, and after writes to some registers.
func (x *Index) Update(splices []marks.Splice, written []Register) marks.Set {
	x.set = x.set.Moved(splices...)
	fresh := x.pin(written)
	stale := make(map[*marks.Style]bool)
	for _, r := range written {
		if p := x.pinned[r.ID]; p != nil {
			stale[p.style] = true
		}
		delete(x.pinned, r.ID)
	}
	// A splice does not tell how its insertions lie among deleted characters, so the replay decides for the anchors in it.
	for _, s := range splices {
		for _, m := range x.set.Touching(s.Pos, s.Pos+s.New) {
			isInside := m.Start.Pos >= s.Pos || m.End.Pos <= s.Pos+s.New
			if isInside && !stale[m.Style] && x.presentMark(x.pinned[m.ID]) != m {
				stale[m.Style] = true
				fresh = append(fresh, x.pinned[m.ID])
			}
		}
	}
	for _, p := range fresh {
		x.pinned[p.ID] = p
	}
	x.set = x.set.Replace(stale, x.present(fresh))
	return x.set
}

// A lookup is a record with the numbers of its version.
type lookup struct {
	Register
	mark      marks.Mark
	version   []int
	compacted bool // the numbers are the trail's
}

// passesMax limits the passes through the history that one search makes.
const passesMax = 32

// sortLookups orders lookups so that each moves the replay only a little. The versions of one author follow each other,
// while those of two may alternate between long branches, so each author gets a pass.
func sortLookups(list []lookup) {
	passes := make(map[string]int)
	pass := func(l lookup) int {
		author := l.ID[:min(len(l.ID), base64.RawURLEncoding.EncodedLen(idAuthorSize))]
		if passes[author] == 0 {
			passes[author] = 1 + len(passes)%passesMax
		}
		if l.compacted {
			return -passes[author]
		}
		return passes[author]
	}
	slices.SortFunc(list, func(a, b lookup) int {
		return cmp.Or(cmp.Compare(pass(a), pass(b)), cmp.Compare(slices.Max(a.version), slices.Max(b.version)))
	})
}

func (x *Index) pin(registers []Register) (list []*pinned) {
	x.tracker.CatchUp()
	var lookups []lookup
	for _, r := range registers {
		if p := x.pinned[r.ID]; p != nil && p.Register == r {
			list = append(list, p)
		} else if l, ok := x.lookupOf(r); ok {
			lookups = append(lookups, l)
		}
	}
	sortLookups(lookups)
	for _, l := range lookups {
		list = append(list, &pinned{l.Register, l.mark.Style, x.pinOf(l, l.mark.Start), x.pinOf(l, l.mark.End)})
	}
	return list
}

func (x *Index) lookupOf(r Register) (lookup, bool) {
	if r.Value == "" {
		return lookup{}, false
	}
	rec, ok := decode(r.ID, r.Value)
	if !ok {
		return lookup{}, false
	}
	version, ok := x.text.Numbers(rec.heads)
	if !ok {
		version, ok = x.text.Trail.Version(rec.heads)
		return lookup{r, rec.Mark, version, true}, ok
	}
	// A version that the writer's commit does not follow may have reached only some replicas.
	isUnseen := func(head int) bool { return !x.text.Graph.Contains([]int{r.Commit}, head) }
	version = x.text.Graph.Reduce(version)
	return lookup{r, rec.Mark, version, false}, !slices.ContainsFunc(version, isUnseen)
}

// pinOf converts one end of a mark, a position in the version at which the mark was made, into the element of the text
// that stood there. Unlike the position, the element stays valid through later edits.
func (x *Index) pinOf(l lookup, a marks.Anchor) pin {
	character := a.Pos
	version := l.version
	if a.Side == marks.After {
		character--
	}
	if character < 0 {
		return pin{side: marks.After, atEdge: true}
	}
	if l.compacted {
		if x.locator == nil {
			x.locator = x.text.Trail.Locator(x.text.Path)
		}
		var deleted bool
		character, deleted = x.locator.Element(version, character)
		version = []int{0} // the horizon
		if deleted {
			a.Side = marks.Gone
		}
	}
	if character >= x.tracker.Visit(version, x.text.Judge) {
		return pin{side: max(a.Side, marks.Gone), atEdge: true}
	}
	return pin{element: x.tracker.At(character), side: a.Side}
}

func (x *Index) present(list []*pinned) []marks.Mark {
	found := make([]marks.Mark, len(list))
	for i, p := range list {
		found[i] = x.presentMark(p)
	}
	return found
}

func (x *Index) presentMark(p *pinned) marks.Mark {
	return view{x.tracker.Present, x.text.Sequence.Len()}.mark(p)
}

// A view is a state of the text.
type view struct {
	find   func(sequence.Element) (pos int, ok bool)
	length int
}

func (v view) mark(p *pinned) marks.Mark {
	return marks.Mark{Style: p.style, Start: v.anchor(p.start), End: v.anchor(p.end)}
}

func (v view) anchor(p pin) marks.Anchor {
	if p.atEdge && p.side == marks.After {
		return marks.Anchor{Side: p.side}
	}
	if p.atEdge {
		return marks.Anchor{Pos: v.length, Side: p.side}
	}
	pos, ok := v.find(p.element)
	if !ok {
		return marks.Anchor{Pos: pos, Side: marks.Gone}
	}
	if p.side == marks.After {
		pos++
	}
	return marks.Anchor{Pos: pos, Side: p.side}
}

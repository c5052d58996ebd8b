package feed

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sort"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// Position is a place in a feed.
//
// A copy of the store that is put back gives out the same numbers again, for other changes. So each start begins a run of
// numbers with a random name, and a position is valid only if the feed still has its number in its run.
type Position struct{ Run, Number uint64 }

// runsMax is how many runs a feed remembers. A reader whose position is in an older one starts afresh.
const runsMax = 1024

// String returns "" for the zero position.
func (p Position) String() string {
	if p == (Position{}) {
		return ""
	}
	return fmt.Sprintf("%d.%x", p.Number, p.Run)
}

// ParsePosition reverses String. Any other text becomes a position that no feed has.
func ParsePosition(text string) (p Position) {
	_, _ = fmt.Sscanf(text, "%d.%x", &p.Number, &p.Run)
	if p.String() != text {
		return Position{Run: 1}
	}
	return p
}

// table is the part of a feed that stays in memory.
type table struct {
	pages  map[commit.ID]*slot
	log    []*slot // by number, with slots that later ones have replaced
	last   uint64
	runs   []Position // the first of each, ascending
	hasRun bool       // the last run was begun by this table

	due     map[commit.ID]cause
	anyName bool // see notices
}

// slot is the start of an entry.
type slot struct {
	id     commit.ID
	number uint64
	name   string
	isLive bool
	isSure bool // see entry.Heads
}

// load reads the table, and makes the pages due whose heads have changed.
func (f *Feed) load(ctx context.Context) (*table, error) {
	t := &table{pages: make(map[commit.ID]*slot), due: make(map[commit.ID]cause), anyName: true}
	runs, err := f.set.Store.Derived(ctx, f.index.ID(), runsName)
	if err != nil {
		return nil, err
	}
	t.runs = make([]Position, len(runs)/binary.Size(Position{}))
	if _, err := binary.Decode(runs, binary.BigEndian, t.runs); err != nil {
		return nil, err
	}

	heads := make(map[commit.ID]digest)
	err = f.set.Store.EachDerived(ctx, f.index.ID(), entriesName, func(id commit.ID, value []byte) {
		e := decodeEntry(value)
		t.add(e.slot(id))
		if e.isLive() {
			heads[id] = e.Heads
		}
	})
	if err != nil {
		return nil, err
	}
	sort.Slice(t.log, func(i, j int) bool { return t.log[i].number < t.log[j].number })

	err = f.set.Store.EachTip(ctx, func(id commit.ID, tip store.Tip) {
		if heads[id] == digestOf(store.IDs(tip.Heads)) {
			delete(heads, id)
		}
	})
	for id := range heads {
		t.due[id] = written
	}
	return t, err
}

func (t *table) enter(n notices) {
	t.anyName = t.anyName || n.anyName
	for id, why := range n.pages {
		t.due[id] = max(t.due[id], why)
	}
}

// add makes a slot the latest of its page.
func (t *table) add(s *slot) {
	if old := t.pages[s.id]; old != nil && old.number == s.number {
		*old = *s
		return
	}
	t.pages[s.id] = s
	t.log = append(t.log, s)
	t.last = max(t.last, s.number)
	if len(t.log) > 2*len(t.pages) {
		t.log = slices.DeleteFunc(t.log, func(s *slot) bool { return t.pages[s.id] != s })
	}
}

// after returns up to limit pages whose numbers follow one.
func (t *table) after(number uint64, limit int) (list []*slot) {
	first := sort.Search(len(t.log), func(i int) bool { return t.log[i].number > number })
	for _, s := range t.log[first:] {
		if len(list) == limit {
			break
		}
		if t.pages[s.id] == s {
			list = append(list, s)
		}
	}
	return list
}

// position returns the position of a number. That of a forgotten run is named after the oldest one that is known.
func (t *table) position(number uint64) Position {
	if len(t.runs) == 0 {
		return Position{Number: number}
	}
	next := sort.Search(len(t.runs), func(i int) bool { return t.runs[i].Number > number })
	return Position{t.runs[max(next-1, 0)].Run, number}
}

// has reports whether a reader at a position has seen only changes that the feed still has.
func (t *table) has(p Position) bool {
	return p == Position{} || (p.Number > 0 && p.Number <= t.last && t.position(p.Number) == p)
}

// beginRun begins the run of this start, and returns the record of all runs.
func (t *table) beginRun() ([]byte, error) {
	t.runs = append(t.runs[max(0, len(t.runs)+1-runsMax):], Position{rand.Uint64(), t.last + 1})
	t.hasRun = true
	return binary.Append(nil, binary.BigEndian, t.runs)
}

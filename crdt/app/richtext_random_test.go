package app

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

var richHistories = flag.Int("rich.histories", testbed.Size(15, 60), "random histories of each test of rich text")

// A richStep is an edit of one replica, or a pull if From differs from By. Positions count code points.
type richStep struct {
	By, From   int
	Before     string // the text
	Pos, Count int
	Insert     string
	Name       string
	Value      any
}

func (s richStep) apply(t *RichText) error {
	if s.Name != "" {
		return t.Format(Runes, s.Pos, s.Count, s.Name, s.Value)
	}
	return t.Splice(Runes, s.Pos, s.Count, s.Insert)
}

// A typist draws edits. No character comes twice, so a character is its own ID.
type typist struct {
	*rand.Rand
	next rune
}

func eachRichHistory(t *testing.T, first rune, f func(*typist)) {
	seed := 0
	defer func() {
		if t.Failed() {
			t.Log("seed", seed)
		}
	}()
	for ; seed < *richHistories; seed++ {
		f(&typist{rand.New(rand.NewPCG(uint64(seed), 0)), first})
	}
}

func (y *typist) word(n int) (s string) {
	for range n {
		s += string(y.next)
		y.next++
	}
	return s
}

func (y *typist) step(t RichText) richStep {
	s := richStep{Before: t.String(), Pos: y.IntN(t.Len() + 1)}
	switch kind, rest := y.IntN(10), t.Len()-s.Pos; {
	case kind < 4 || rest == 0:
		s.Insert = y.word(1 + y.IntN(3))
	case kind < 6:
		s.Count = 1 + y.IntN(min(rest, 4))
	default:
		s.Count = 1 + y.IntN(min(rest, 10))
		s.Name = []string{"bold", "color", "link", "comment:a"}[y.IntN(4)]
		s.Value = []any{"x", "y", nil}[y.IntN(3)]
	}
	return s
}

// edit makes up to three steps, with replacements and lines.
func (y *typist) edit(t *RichText) (err error) {
	for range 1 + y.IntN(3) {
		s := y.step(*t)
		switch y.IntN(8) {
		case 0:
			s.Insert += "\n"
		case 1:
			s.Name = "header"
		}
		err = errors.Join(err, s.apply(t))
	}
	return err
}

func TestRichTextUndoAndRedoAreExact(t *testing.T) {
	testbed.SlowUnderRace(t)
	eachRichHistory(t, '😀', func(y *typist) {
		type entry struct {
			edits, undo   []commit.ID
			before, after string
		}
		d := newBareTeam(t, 1)[0]
		d.write(typing(y.word(12), ""))
		var stack []entry
		done := 0
		for range 30 {
			switch kind := y.IntN(10); {
			case kind < 3 && done < len(stack):
				d.revertRich(stack[done].undo)
				d.showsMarkup(stack[done].after)
				done++
			case kind > 5 && done > 0:
				done--
				stack[done].undo = d.revertRich(stack[done].edits)
				d.showsMarkup(stack[done].before)
			default:
				e := entry{before: Markup(d.body())}
				e.edits = d.write(y.edit, func(t *RichText) error { e.after = Markup(*t); return nil })
				d.showsMarkup(e.after)
				if e.edits != nil {
					stack = append(stack[:done], e)
					done++
				}
			}
		}
	})
}

// The histories have undos, edits of old versions and of the plain text, a removal, and a compaction of one replica.
func TestRichTextIsAFunctionOfTheCommits(t *testing.T) {
	testbed.SlowUnderRace(t)
	eachRichHistory(t, '😀', func(y *typist) {
		team := newBareTeam(t, 3)
		team[0].write(typing(y.word(12), ""))
		meetAll(team...)
		y.roughEdits(team, 20)
		if y.IntN(2) == 0 {
			team[0].transact(func(tx *crdt.Tx) error { tx.Grant(commit.AuthorOf(team[2].key), commit.None); return nil })
			team[0].pull(team[2])
			team = team[:2]
		}
		meetAll(team...)
		want := Markup(team[0].body())
		compactFirst(team)
		for _, d := range team {
			d.showsMarkup(want)
		}
		y.roughEdits(team, 10)
		meetAll(team...)
		for _, d := range team {
			d.showsMarkup(Markup(team[0].body()))
			d.showsMarkup(Markup(d.reloaded()))
		}
	})
}

func (y *typist) roughEdits(team []*bareDoc, n int) {
	seen := make(map[*bareDoc]docvalue.Edit)
	for range n {
		d := team[y.IntN(len(team))]
		version, err := d.Version()
		d.check(err)
		e, copied := seen[d], d.body()
		seen[d] = docvalue.Edit{Version: version, Base: d.root}
		switch kind := y.IntN(10); {
		case kind < 3:
			d.pull(team[y.IntN(len(team))])
		case kind == 3:
			if err := d.Undo(); !errors.Is(err, crdt.ErrMissing) {
				d.check(err)
			}
			d.seal()
		case kind == 4:
			s := y.step(d.body())
			d.write(func(t *RichText) error { return (*Text)(t).Splice(Runes, s.Pos, s.Count, s.Insert) })
		case kind == 5 && e.Base != nil:
			old := RichText{node: e.Base.Get("Body")}
			d.check(y.edit(&old))
			e.Draft, e.Now = e.Base.With("Body", old.node), d.root
			d.transact(e.Write)
		default:
			var want string
			d.write(y.edit, func(t *RichText) error { want = Markup(*t); return nil })
			d.showsMarkup(want)
		}
		d.check(copied.Apply(d.body().Since(copied)))
		d.showsMarkup(Markup(copied))
	}
}

// compactFirst drops the history of the first replica, as package replica does.
func compactFirst(team []*bareDoc) {
	keep := func(d *bareDoc, blocks ...block.Block) {
		for _, b := range blocks {
			if b.Size() > 0 {
				id, _ := commit.IDOf(b.Cid())
				d.blocks[id], d.applied = b, append(d.applied, id)
			}
		}
	}
	first := team[0]
	first.check(first.EraseDeleted())
	first.seal()
	blocks, _, err := first.Retire(first.key, 0)
	first.check(err)
	keep(first, blocks...)
	horizon, _, _ := first.Pending()
	first.check(first.LeaveTrail(horizon))
	first.seal()
	for _, d := range team[1:] {
		meetAll(team...)
		b, _, err := d.Agree(d.key, 0)
		d.check(err)
		keep(d, b)
	}
	meetAll(team...)
	gone, err := first.Compact()
	if err != nil || len(gone) == 0 {
		first.check(fmt.Errorf("nothing was compacted: %w", err))
	}
	for _, d := range team {
		d.applied = nil
		d.seal()
	}
}

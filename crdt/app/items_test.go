package app_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
)

func TestListMerges(t *testing.T) {
	var a, b, c app.ID
	p := newPair(t, func(v *Board) {
		a, b, c = v.Cards.Append(Card{Title: "a"}), v.Cards.Append(Card{Title: "b"}), v.Cards.Append(Card{Title: "c"})
	})
	got := p.apart(func(v *Board) {
		check(errors.Join(v.Cards.Move(c, 0), v.Cards.Delete(b), v.Cards.Update(a, func(c *Card) { c.Done = true })))
	}, func(v *Board) {
		check(errors.Join(v.Cards.Move(b, 0), v.Cards.Move(c, 0), v.Cards.Update(b, func(c *Card) { c.Done = true })))
		check(v.Cards.Update(a, func(c *Card) { c.Title = "a!" }))
	})
	same(t, titles(got.Cards), []string{"c", "a!"})
	if card, _ := got.Cards.Get(a); !card.Done || got.Cards.Index(b) != -1 {
		t.Errorf("got %+v, and the deleted card at %d", card, got.Cards.Index(b))
	}
	add := func(title string) func(*Board) {
		return func(v *Board) {
			for range 3 {
				v.Cards.Append(Card{Title: title})
			}
		}
	}
	if all := strings.Join(titles(p.apart(add("x"), add("y")).Cards), ""); all != "ca!xxxyyy" && all != "ca!yyyxxx" {
		t.Errorf("concurrent appends interleave: %s", all)
	}
}

func outline(tree app.Tree[string], parent app.ID) (s string) {
	for id, name := range tree.Children(parent) {
		if s += name; tree.Count(id) > 0 {
			s += "(" + outline(tree, id) + ")"
		}
	}
	return s
}

func TestTreeMerges(t *testing.T) {
	var a, b, c app.ID
	p := newPair(t, func(v *Board) {
		a, b, c = must(v.Topics.Append(app.Root, "a")), must(v.Topics.Append(app.Root, "b")), must(v.Topics.Append(app.Root, "c"))
	})
	got := p.apart(func(v *Board) { check(v.Topics.Move(a, b, 0)) }, func(v *Board) { check(v.Topics.Move(b, a, 0)) }).Topics
	if s := outline(got, app.Root); s != "a(b)c" && s != "b(a)c" {
		t.Fatalf("concurrent moves below each other give %s", s)
	}
	if parent, _, _ := got.Place(a); parent == b {
		a, b = b, a
	}
	// The skipped move must not come to life once the cycle is gone.
	update(t.Context(), p.ann, func(v *Board) { check(v.Topics.Move(b, app.Root, 0)) })
	same(t, p.sync().Topics.Count(app.Root), 3)

	got = p.apart(func(v *Board) { check(v.Topics.Delete(c)) }, func(v *Board) {
		check(v.Topics.Move(a, c, 0))
		must(v.Topics.Append(c, "d"))
	}).Topics
	same(t, []int{got.Len(), got.Count(app.Root)}, []int{3, 3})
}

func TestRefusedOperationsChangeNothing(t *testing.T) {
	var b Board
	card, top := b.Cards.Append(Card{Title: "a"}), must(b.Topics.Append(app.Root, "top"))
	below := must(b.Topics.Append(top, "below"))
	b.Notes.Set("🙂")
	before := b
	_, insert := b.Cards.Insert(2, Card{})
	_, orphan := b.Topics.Append("none", "x")
	for i, c := range [][2]error{
		{insert, app.ErrPosition}, {orphan, app.ErrNotFound},
		{b.Cards.Move(card, 1), app.ErrPosition}, {b.Cards.Move(card, -1), app.ErrPosition}, {b.Cards.Move("none", 0), app.ErrNotFound},
		{b.Cards.Delete("none"), app.ErrNotFound}, {b.Cards.Update("none", nil), app.ErrNotFound},
		{b.Topics.Move(top, below, 0), app.ErrCycle}, {b.Topics.Move(top, top, 0), app.ErrCycle},
		{b.Notes.Splice(app.UTF16, 1, 0, "x"), app.ErrPosition}, {b.Notes.Splice(app.Bytes, 0, 3, ""), app.ErrPosition},
		{b.Notes.Delete(0, 2), app.ErrPosition}, {b.Notes.Delete(1, -1), app.ErrPosition}, {b.Notes.Append("\xff"), app.ErrValue},
	} {
		if !errors.Is(c[0], c[1]) {
			t.Errorf("call %d: got %v, want %v", i, c[0], c[1])
		}
	}
	same(t, b, before)
}

// The cost is counted in allocations, which load does not change.
func TestAnEditCostsTheSameInALargeBoard(t *testing.T) {
	cost := func(cards int) float64 {
		ctx, d := create[Board](t)
		update(ctx, d, func(b *Board) {
			for i := range cards {
				b.Cards.Append(Card{Title: fmt.Sprint(i)})
			}
		})
		return testing.AllocsPerRun(50, func() {
			s := must(d.Read(ctx))
			id, _ := s.Value.Cards.At(cards / 2)
			v := must(d.Edit(ctx, s.Version, func(b *Board) error {
				return errors.Join(b.Cards.Update(id, func(c *Card) { c.Title += "!" }), b.Cards.Move(id, 0))
			}))
			for c := range d.Changes(ctx, s.Version) {
				if len(c.Ops) != 2 || c.To != v {
					t.Fatalf("the change is %+v", c.Ops)
				}
				break
			}
		})
	}
	if small, large := cost(100), cost(10_000); large > 1.5*small {
		t.Errorf("an edit allocates %.0f times among 100 cards, and %.0f among 10,000", small, large)
	}
}

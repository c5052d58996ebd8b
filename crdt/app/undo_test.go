package app_test

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// undoable makes an edit in a new editor.
func undoable[T any](t *testing.T, d *app.Doc[T], f func(*T) error) *app.Editor[T] {
	e := d.Editor(app.EditorOptions{})
	must(e.Update(t.Context(), f))
	return e
}

func TestUndoLeavesAnOfflineEdit(t *testing.T) {
	type Shelf struct {
		List  app.List[Card]
		Tree  app.Tree[Card]
		Map   map[string]*Card
		Slice []Card
		Card  *Card
	}
	var inList, inTree, top app.ID
	fill := func(s *Shelf) {
		c := Card{Title: "milk", Notes: app.NewText("two litres")}
		inList, top = s.List.Append(c), must(s.Tree.Append(app.Root, Card{}))
		inTree, s.Map, s.Slice, s.Card = must(s.Tree.Append(top, c)), map[string]*Card{"k": &c}, []Card{c}, &c
	}
	each := func(s *Shelf, f func(*Card)) error {
		f(s.Map["k"])
		f(&s.Slice[0])
		f(s.Card)
		return errors.Join(s.List.Update(inList, f), s.Tree.Update(inTree, f))
	}
	for name, slip := range map[string]func(*Shelf) error{
		"items": func(s *Shelf) error {
			s.Map, s.Slice, s.Card = map[string]*Card{}, s.Slice[:0], nil
			return errors.Join(s.List.Delete(inList), s.Tree.Delete(top))
		},
		"everything": func(s *Shelf) error { *s = Shelf{}; return nil },
		"fields":     func(s *Shelf) error { return each(s, func(c *Card) { c.Title = "slip"; c.Notes.Set("") }) },
	} {
		t.Run(name, func(t *testing.T) {
			ctx, p := patient(t), newPair(t, fill)
			var cursors []app.Cursor
			for _, path := range [][]string{{"List", string(inList)}, {"Tree", string(inTree)}, {"Map", "k"}, {"Card"}} {
				cursors = append(cursors, must(p.bob.Cursor(ctx, "", app.Runes, 6, append(path, "Notes")...)))
			}
			expect := func(title, notes string, pos int) {
				t.Helper()
				got := p.sync()
				check(each(&got, func(c *Card) { same(t, []any{c.Title, c.Notes}, []any{title, notes}) }))
				for _, c := range cursors {
					for _, c.Left = range []bool{false, true} {
						same(t, must(p.bob.Locate(ctx, c, "")).Runes, pos)
					}
				}
			}
			p.apps[1].SetOnline(false)
			hers := undoable(t, p.ann, slip)
			must(hers.Undo(ctx))
			his := undoable(t, p.bob, func(s *Shelf) error {
				return each(s, func(c *Card) { c.Title = "oat milk"; c.Notes.Set("seven litres") })
			})
			p.apps[1].SetOnline(true)
			expect("oat milk", "seven litres", 8)
			must(hers.Redo(ctx))
			must(hers.Undo(ctx))
			expect("oat milk", "seven litres", 8)
			must(his.Undo(ctx))
			expect("milk", "two litres", 6)
		})
	}
}

func TestUndoLeavesAnOfflineMoveOrDeletion(t *testing.T) {
	var a, b app.ID
	ctx, p := patient(t), newPair(t, func(v *Board) {
		a, b, _ = v.Cards.Append(Card{Title: "a"}), v.Cards.Append(Card{Title: "b"}), v.Cards.Append(Card{Title: "c"})
	})
	p.apps[1].SetOnline(false)
	slip := func(v *Board) error { v.Votes++; return errors.Join(v.Cards.Move(a, 1), v.Cards.Delete(b)) }
	must(undoable(t, p.ann, slip).Undo(ctx))
	update(ctx, p.bob, func(v *Board) { check(errors.Join(v.Cards.Move(a, 2), v.Cards.Delete(b))) })
	p.apps[1].SetOnline(true)
	same(t, titles(p.sync().Cards), []string{"c", "a"})
	must(p.ann.Replica().Redo(ctx)) // it passes over the correction
	same(t, p.sync().Votes, 1)
}

func TestAnUndoneMoveLosesInACycle(t *testing.T) {
	for _, online := range []bool{true, false} {
		var a, b app.ID
		ctx, p := patient(t), newPair(t, func(v *Board) {
			a = must(v.Topics.Append(app.Root, "a"))
			b = must(v.Topics.Append(a, "b"))
		})
		hers := undoable(t, p.ann, func(v *Board) error { return v.Topics.Move(b, app.Root, 0) })
		p.sync()
		p.apps[1].SetOnline(online)
		his := undoable(t, p.bob, func(v *Board) error { return v.Topics.Move(a, b, 0) })
		if online {
			p.sync()
		}
		must(hers.Undo(ctx))
		p.apps[1].SetOnline(true)
		same(t, outline(p.sync().Topics, app.Root), "b(a)")
		must(his.Undo(ctx))
		same(t, outline(p.sync().Topics, app.Root), "a(b)")
	}
}

func TestMovesBelowADeletedItem(t *testing.T) {
	var a, b, c, gone, child app.ID
	ctx, p := patient(t), newPair(t, func(v *Board) {
		a, gone = must(v.Topics.Append(app.Root, "a")), must(v.Topics.Append(app.Root, "x"))
		b, c, child = must(v.Topics.Append(a, "b")), must(v.Topics.Append(a, "c")), must(v.Topics.Append(gone, "y"))
	})
	p.apps[1].SetOnline(false)
	hers := undoable(t, p.ann, func(v *Board) error { return v.Topics.Delete(gone) })
	update(ctx, p.bob, func(v *Board) { check(errors.Join(v.Topics.Move(b, gone, 0), v.Topics.Move(c, gone, 0))) })
	update(ctx, p.bob, func(v *Board) { check(errors.Join(v.Topics.Move(c, child, 0), v.Topics.Move(b, gone, 1))) })
	p.apps[1].SetOnline(true)
	same(t, outline(p.sync().Topics, app.Root), "ca(b)")
	update(ctx, p.bob, func(v *Board) { must(v.Topics.Append(a, "d")) })
	p.sync()
	must(hers.Undo(ctx))
	same(t, outline(p.sync().Topics, app.Root), "a(d)x(y(c)b)")
}

func TestForksAndCompactionDropDeletedItems(t *testing.T) {
	var id app.ID
	ctx, d := create[Board](t)
	update(ctx, d, func(b *Board) { id = b.Cards.Append(Card{Title: "secret", Notes: app.NewText("notes")}) })
	e := undoable(t, d, func(b *Board) error { return b.Cards.Delete(id) })
	for range 16 {
		update(ctx, d, func(b *Board) { b.Votes++ })
	}
	holds := func(d *replica.Doc) bool { return strings.Contains(fmt.Sprint(must(d.View(ctx))), "secret") }
	recovery := commit.NewCard(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), commit.Person{})
	same(t, holds(must(d.Replica().ForkPrivate(ctx, "fork", replica.PrivateOptions{Recovery: recovery}))), false)
	must(d.Replica().Compact(ctx))
	same(t, holds(d.Replica()), false)
	must(e.Undo(ctx))
	card, _ := must(d.Read(ctx)).Value.Cards.Get(id)
	same(t, []any{card.Title, card.Notes}, []string{"secret", "notes"})
}

func TestUndoLeavesOtherElements(t *testing.T) {
	type Week struct {
		Days [3]bool
		Tags []string
	}
	ctx, p := patient(t), newPair(t, func(*Week) {})
	hers := undoable(t, p.ann, func(w *Week) error { w.Days[0], w.Tags = true, []string{"a"}; return nil })
	p.sync()
	update(ctx, p.bob, func(w *Week) { w.Days[2], w.Tags = true, append(w.Tags, "b") })
	p.sync()
	must(hers.Undo(ctx))
	same(t, p.sync(), Week{[3]bool{2: true}, []string{"b"}})
}

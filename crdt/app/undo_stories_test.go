package app_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
)

type sketch struct {
	Shapes map[string]*shape
	Steps  app.List[Card]
}

type shape struct {
	X, Y   int
	Locked bool
}

func draw(s *sketch) error { s.Shapes = map[string]*shape{"dot": {X: 1, Y: 1}}; return nil }

func TestRedoRebuildsAnEntryStepByStep(t *testing.T) {
	ctx, p := patient(t), newPair(t, func(*sketch) {})
	states := []*shape{nil, {X: 1, Y: 1}, {X: 5, Y: 5, Locked: true}, {X: 9, Y: 9}, {X: 9, Y: 9, Locked: true}}
	e := undoable(t, p.ann, draw)
	for _, state := range states[2:] {
		e.EndGroup()
		must(e.Update(ctx, func(s *sketch) error { *s.Shapes["dot"] = *state; return nil }))
	}
	for range 2 {
		for i := len(states) - 2; i >= 0; i-- {
			must(e.Undo(ctx))
			same(t, p.sync().Shapes["dot"], states[i])
		}
		for _, state := range states[1:] {
			must(e.Redo(ctx))
			same(t, p.sync().Shapes["dot"], state)
		}
	}
}

func TestUndosOfConcurrentValuesShowTheOtherAndThenTheOld(t *testing.T) {
	for first := range 2 {
		ctx, p := patient(t), newPair(t, func(s *sketch) { check(draw(s)) })
		p.apps[1].SetOnline(false)
		var editors []*app.Editor[sketch]
		for i, d := range []*app.Doc[sketch]{p.ann, p.bob} {
			editors = append(editors, undoable(t, d, func(s *sketch) error { s.Shapes["dot"].X = 10 + i; return nil }))
		}
		p.apps[1].SetOnline(true)
		p.sync()
		must(editors[first].Undo(ctx))
		same(t, p.sync().Shapes["dot"].X, 11-first)
		must(editors[1-first].Undo(ctx))
		same(t, p.sync().Shapes["dot"].X, 1)
	}
}

func TestOneUndoTakesBackAnEditAndTheDeletionOfItsItem(t *testing.T) {
	var id app.ID
	ctx, p := patient(t), newPair(t, func(s *sketch) { check(draw(s)); id = s.Steps.Append(Card{Title: "ink"}) })
	e := undoable(t, p.ann, func(s *sketch) error {
		s.Shapes["dot"].X = 7
		return s.Steps.Update(id, func(c *Card) { c.Title = "paint" })
	})
	must(e.Update(ctx, func(s *sketch) error { delete(s.Shapes, "dot"); return s.Steps.Delete(id) }))
	p.sync()
	for steps, _ := e.History(); steps > 0; steps-- {
		must(e.Undo(ctx))
	}
	got := p.sync()
	same(t, []any{got.Shapes["dot"], titles(got.Steps)}, []any{shape{X: 1, Y: 1}, []string{"ink"}})
}

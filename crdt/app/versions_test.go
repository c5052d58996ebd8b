package app_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

func TestEditMeansWhatItsVersionShowed(t *testing.T) {
	ctx, dir := patient(t), t.TempDir()
	a := device(t, dir)
	d := must(app.Create[Board](ctx, a, "doc"))
	seen := update(ctx, d, func(b *Board) {
		b.Notes.Set("the the red fox")
		b.Cards.Append(Card{Title: "a"})
		b.Cards.Append(Card{Title: "b"})
	})
	update(ctx, d, func(b *Board) {
		b.Name = "meanwhile"
		check(errors.Join(b.Notes.Insert(9, "-"), b.Notes.Insert(0, "🙂 ")))
		must(b.Cards.Insert(0, Card{Title: "new"}))
	})
	must(d.Edit(ctx, seen, func(b *Board) error {
		first, _ := b.Cards.At(0)
		return errors.Join(b.Notes.Delete(8, 4), b.Cards.Delete(first))
	}))
	got := must(d.Read(ctx)).Value
	same(t, []any{got.Name, got.Notes, titles(got.Cards)}, []any{"meanwhile", "🙂 the the -fox", []string{"new", "b"}})

	check(a.Close()) // the version is no longer in memory
	d = must(app.Load[Board](ctx, device(t, dir), "doc"))
	same(t, must(d.ReadAt(ctx, seen)).Value.Notes, "the the red fox")
	must(d.Edit(ctx, seen, func(b *Board) error { *b = Board{Notes: app.NewText("the the red fox!")}; return nil }))
	got = must(d.Read(ctx)).Value
	same(t, []any{got.Name, got.Notes, titles(got.Cards)}, []any{"meanwhile", "🙂 the the -fox!", []string{"new"}})
}

func TestAReplacementStaysBetweenConcurrentInsertions(t *testing.T) {
	around := func(b *Board) { check(errors.Join(b.Notes.Append("er"), b.Notes.Insert(6, "very "))) }
	replace := func(b *Board) { check(b.Notes.Splice(app.Runes, 6, 3, "new")) }
	ctx, p := patient(t), newPair(t, func(b *Board) { b.Notes.Set("it is old") })
	same(t, p.apart(around, replace).Notes, "it is very newer")
	seen := update(ctx, p.ann, func(b *Board) { b.Notes.Set("it is old") })
	update(ctx, p.ann, around)
	must(p.ann.Edit(ctx, seen, func(b *Board) error { replace(b); return nil }))
	same(t, p.sync().Notes, "it is very newer")
}

func TestARemovalTakesBackWhatItVoids(t *testing.T) {
	ctx, p := patient(t), newPair(t, func(b *Board) { b.Notes.Set("kept") })
	cut, members := must(p.ann.Replica().Heads(ctx)), must(p.ann.Members(ctx))
	update(ctx, p.bob, func(b *Board) { b.Cards.Append(Card{Title: "spam"}); check(b.Notes.Insert(0, "spam ")) })
	p.sync()
	spammed := must(p.ann.Read(ctx)).Version
	must(p.ann.Replica().Remove(ctx, must(p.apps[1].Node().Docs()).Author(), replica.RemoveOptions{Cut: cut}))
	for c, err := range p.ann.Changes(ctx, spammed) {
		if check(err); len(c.Ops) > 0 {
			same(t, []any{len(members), c.Ops[0].Action, c.Ops[1].Len.Runes, c.Value}, []any{2, app.Delete, 5, Board{Notes: app.NewText("kept")}})
			break
		}
	}
	if _, err := p.ann.Edit(ctx, spammed, func(b *Board) error { return b.Notes.Delete(0, 4) }); !errors.Is(err, app.ErrVersion) {
		t.Errorf("an edit of voided text: %v", err)
	}
	same(t, must(p.ann.Read(ctx)).Value.Notes, "kept")
}

func TestUnavailableVersions(t *testing.T) {
	ctx, d := create[Board](t)
	_, other := create[Board](t)
	compacted := update(ctx, d, func(b *Board) { b.Notes.Set("first") })
	for i := range 20 {
		update(ctx, d, func(b *Board) { check(b.Notes.Append(fmt.Sprint(i))) })
	}
	for range 3 {
		must(d.Replica().CompactNow(ctx))
	}
	for _, v := range []app.Version{"junk", must(other.Read(ctx)).Version, compacted} {
		if _, err := d.Edit(ctx, v, func(b *Board) error { return b.Notes.Append("!") }); !errors.Is(err, app.ErrVersion) {
			t.Errorf("Edit at %q: %v", v, err)
		}
	}
	update(ctx, d, func(b *Board) { check(b.Notes.Delete(0, 30)) })
	same(t, must(d.Read(ctx)).Value.Notes, "71819")
}

func TestChangesReproduceATextUnderConcurrentTyping(t *testing.T) {
	const letters = 150
	ctx, p := patient(t), newPair(t, func(*Board) {})
	start := must(p.ann.Read(ctx))
	var typists sync.WaitGroup
	defer typists.Wait()
	for _, d := range []*app.Doc[Board]{p.ann, p.bob} {
		typists.Go(func() {
			for i := range letters {
				update(ctx, d, func(b *Board) { check(b.Notes.Insert(i*7%(b.Notes.Len()+1), "é")) })
			}
		})
		typists.Go(func() { // the lower API writes the same text
			for range letters {
				must(d.Replica().Gather(ctx, func(tx *crdt.Tx) error { tx.Text("Notes").Insert(0, "🙂"); return nil }))
			}
		})
	}
	text, at := "", start.Version
	for c, err := range p.ann.Changes(ctx, at) {
		check(err)
		for _, op := range c.Ops {
			text = text[:op.Pos.Bytes] + op.Text + text[op.Pos.Bytes+op.Len.Bytes:]
		}
		if c.From != at || text != c.Value.Notes.String() {
			t.Fatalf("after %s, a change from %s gives %q, not %q", at, c.From, text, c.Value.Notes)
		}
		if at = c.To; c.Value.Notes.Len() == 4*letters {
			return
		}
	}
	t.Fatalf("only %d bytes arrived", len(text))
}

func TestASlowConsumerGetsOneChange(t *testing.T) {
	ctx, d := create[Board](t)
	start := must(d.Read(ctx)).Version
	for range 1100 {
		update(ctx, d, func(b *Board) { b.Votes++ })
	}
	for c, err := range d.Changes(ctx, start) {
		check(err)
		same(t, c.Ops, []app.Op{{Action: app.Add, Path: []string{"Votes"}, Delta: 1100}})
		break
	}
}

func TestLargeEditsAreAtomic(t *testing.T) {
	testbed.Long(t)
	ctx, p := patient(t), newPair(t, func(*Board) {})
	start, paste := must(p.bob.Read(ctx)).Version, strings.Repeat("twenty bytes: é🙂", 100_000)
	update(ctx, p.ann, func(b *Board) {
		check(b.Notes.Append(paste))
		for i := range 2000 {
			b.Cards.Append(Card{Title: fmt.Sprint(i)})
		}
	})
	for c, err := range p.bob.Changes(ctx, start) {
		if check(err); len(c.Ops) == 0 {
			continue
		}
		if c.Value.Notes.String() != paste || c.Value.Cards.Len() != 2000 {
			t.Errorf("a change has %d code points and %d cards", c.Value.Notes.Len(), c.Value.Cards.Len())
		}
		break
	}
	must(p.ann.Replica().Undo(ctx))
	if got := p.sync(); got.Notes.Len()+got.Cards.Len() > 0 {
		t.Errorf("one undo left %d code points and %d cards", got.Notes.Len(), got.Cards.Len())
	}
	_, err := p.ann.Update(ctx, func(b *Board) error { return b.Notes.Append(strings.Repeat("x", app.EditSizeMax)) })
	if !errors.Is(err, app.ErrTooLarge) || p.sync().Notes.Len() > 0 {
		t.Errorf("an edit over the limit: %v", err)
	}
	update(ctx, p.ann, func(b *Board) { check(b.Notes.Append(strings.Repeat("x", app.EditSizeMax-1000))) })
	check(p.bob.Wait(ctx, must(p.ann.Read(ctx)).Version))
	same(t, must(p.bob.Read(ctx)).Value.Notes.Len(), app.EditSizeMax-1000)
}

func TestUpdatesOfOneDeviceTakeTurns(t *testing.T) {
	ctx, d := create[struct{ N int }](t)
	var all sync.WaitGroup
	for range 50 {
		all.Go(func() { update(ctx, d, func(v *struct{ N int }) { v.N++ }) })
	}
	all.Wait()
	same(t, must(d.Read(ctx)).Value.N, 50)
}

func TestMisuseInsideAnEdit(t *testing.T) {
	ctx, d := create[Board](t)
	_, err := d.Update(ctx, func(*Board) error {
		must(d.Read(ctx))
		_, err := d.Update(ctx, func(*Board) error { return nil })
		return err
	})
	if !errors.Is(err, replica.ErrInUpdate) {
		t.Errorf("a nested edit: %v", err)
	}
	func() {
		defer func() { same(t, recover(), "the app's own") }()
		update(ctx, d, func(b *Board) { b.Votes++; panic("the app's own") })
	}()
	cancelled, cancel := context.WithCancel(ctx)
	if _, err := d.Update(cancelled, func(b *Board) error { b.Votes++; cancel(); return nil }); !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled edit: %v", err)
	}
	update(ctx, d, func(b *Board) { b.Votes += 10 })
	same(t, must(d.Read(ctx)).Value.Votes, 10)
}

func TestChangesEndWithTheDocument(t *testing.T) {
	ctx, a := patient(t), device(t, "")
	for _, c := range []struct {
		end  func(*app.Doc[Board])
		want error
	}{
		{(*app.Doc[Board]).Close, app.ErrClosed},
		{func(d *app.Doc[Board]) { check(a.Forget(ctx, d.ID())) }, app.ErrUnknown},
		{func(*app.Doc[Board]) { check(a.Close()) }, app.ErrClosed},
	} {
		d := must(app.Create[Board](ctx, a, ""))
		start := must(d.Read(ctx)).Version
		update(ctx, d, func(b *Board) { b.Votes++ })
		var last error
		for _, last = range d.Changes(ctx, start) {
			if last == nil {
				c.end(d)
			}
		}
		if _, err := d.Read(ctx); !errors.Is(last, c.want) || !errors.Is(err, c.want) {
			t.Errorf("Changes: %v; Read: %v; want %v", last, err, c.want)
		}
	}
}

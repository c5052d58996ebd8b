package app_test

import (
	"errors"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/app"
)

// name returns "ann", "bob", or why an author is unknown.
func (p *pair[T]) name(a app.Author, err error) string {
	check(err)
	names := map[string]string{p.apps[0].Device(): "ann", p.apps[1].Device(): "bob"}
	return names[a.Member] + string(a.Unknown)
}

func (p *pair[T]) createdBy(want string, path ...string) {
	p.t.Helper()
	p.sync()
	same(p.t, p.name(p.ann.CreatedBy(p.t.Context(), "", path...)), want)
	same(p.t, p.name(p.bob.CreatedBy(p.t.Context(), "", path...)), want)
}

func (p *pair[T]) changedBy(want string, path ...string) {
	p.t.Helper()
	p.sync()
	same(p.t, p.name(p.ann.ChangedBy(p.t.Context(), "", path...)), want)
	same(p.t, p.name(p.bob.ChangedBy(p.t.Context(), "", path...)), want)
}

// newAuthors returns a board that Ann has filled, and its first card.
func newAuthors(t *testing.T) (p *pair[Board], id string) {
	p = newPair(t, func(b *Board) {
		b.Name, b.Votes = "plan", 1
		b.Notes.Set("I do not agree")
		id = string(b.Cards.Append(Card{Title: "first", Tags: []string{"not", "paid"}}))
		b.Cards.Append(Card{Title: "second"})
	})
	return p, id
}

func editCard(id string, f func(*Card)) func(*Board) {
	return func(b *Board) { check(b.Cards.Update(app.ID(id), f)) }
}

func TestAuthorsFollowEditsAndNotMoves(t *testing.T) {
	ctx := patient(t)
	p, id := newAuthors(t)
	p.changedBy("unwritten", "Cards", id, "Done")
	moved := update(ctx, p.bob, func(b *Board) { check(b.Cards.Move(app.ID(id), 1)) })
	p.changedBy("ann", "Cards", id)
	p.changedBy("bob", "Cards")

	update(ctx, p.bob, editCard(id, func(c *Card) { c.Done = true }))
	p.createdBy("ann", "Cards", id)
	p.changedBy("ann", "Cards", id, "Title")
	p.changedBy("bob", "Cards", id)
	update(ctx, p.ann, editCard(id, func(c *Card) { c.Done = false }))
	p.changedBy("ann", "Cards", id, "Done")
	p.changedBy("ann")

	same(t, p.name(p.bob.CreatedBy(ctx, moved, "Cards", id)), "ann")
	same(t, p.name(p.bob.ChangedBy(ctx, moved, "Cards", id)), "outdated")
	for _, path := range [][]string{nil, {"Name"}, {"Name", "x"}, {"Cards", "missing"}, {"x", "y"}} {
		_, err := p.ann.CreatedBy(ctx, "", path...)
		same(t, errors.Is(err, app.ErrNotFound), true)
	}
}

func TestAnAuthorCannotHideBehindAnother(t *testing.T) {
	ctx := patient(t)
	p, id := newAuthors(t)
	update(ctx, p.bob, editCard(id, func(c *Card) { c.Tags = c.Tags[1:] }))
	p.changedBy("bob", "Cards", id)
	update(ctx, p.bob, func(b *Board) { check(b.Notes.Delete(5, 4)) })
	p.changedBy("bob", "Notes")
	write(t, p.bob, func(tx *crdt.Tx) { tx.Map("$start:Votes").Counter("added").Add(-100) })
	same(t, p.sync().Votes, 101)
	p.changedBy("bob", "Votes")

	p.apart(editCard(id, func(c *Card) { c.Done = true }), editCard(id, func(c *Card) { c.Tags = nil }))
	p.changedBy("concurrent", "Cards", id)
	winner := p.apart(func(b *Board) { b.Name = "ann" }, func(b *Board) { b.Name = "bob" }).Name
	p.changedBy(winner, "Name")
}

func TestAFormatHasAnAuthor(t *testing.T) {
	p := newPair(t, func(v *richPage) { v.Body = boldFox() })
	p.changedBy("ann", "Body")
	update(patient(t), p.bob, func(v *richPage) { check(v.Body.Format(app.Runes, 0, 3, "link", "elsewhere")) })
	p.changedBy("bob", "Body")
}

func TestUndoAndMigrationMakeNoAuthor(t *testing.T) {
	ctx := patient(t)
	p, id := newAuthors(t)
	editor := undoable(t, p.bob, func(b *Board) error {
		b.Name = "other"
		return b.Cards.Delete(app.ID(id))
	})
	_, err := p.bob.ChangedBy(ctx, "", "Cards", id, "Title")
	same(t, errors.Is(err, app.ErrNotFound), true)
	must(editor.Undo(ctx))
	p.changedBy("rewritten", "Name")
	p.createdBy("ann", "Cards", id)
	p.changedBy("ann", "Cards", id)

	must(p.bob.Migrate(ctx, "card", func(b *Board) error { b.Cards.Append(Card{Title: b.Name}); return nil }))
	migrated, _ := p.sync().Cards.At(2)
	p.createdBy("rewritten", "Cards", string(migrated))
	p.changedBy("rewritten", "Cards", string(migrated), "Title")
}

func TestAuthorsOutlastRemovalAndRestartButNotCompaction(t *testing.T) {
	ctx, dir := patient(t), t.TempDir()
	ann, laptop, phone := device(t, dir), device(t, ""), device(t, "")
	d := must(app.Create[Board](ctx, ann, "doc"))
	must(app.Join[Board](ctx, laptop, must(d.Invite(ctx, app.Write)), "doc"))
	check(phone.JoinDevice(ctx, must(laptop.LinkDevice(ctx)), "phone"))
	var id app.ID
	check(d.Wait(ctx, update(ctx, loadAs[Board](t, phone), func(b *Board) {
		id = b.Cards.Append(Card{Title: "from the phone"})
		b.Notes.Set("too")
	})))
	check(d.Remove(ctx, laptop.Device()))
	for range 20 {
		update(ctx, d, func(b *Board) { b.Votes++ })
	}
	check(ann.Close())

	d = loadAs[Board](t, device(t, dir))
	authors := func() []app.Author {
		return []app.Author{must(d.CreatedBy(ctx, "", "Cards", string(id))), must(d.ChangedBy(ctx, "", "Cards")), must(d.ChangedBy(ctx, "", "Notes"))}
	}
	for _, a := range authors() {
		same(t, []any{a.Device, a.Member, a.Time.IsZero()}, []any{phone.Device(), laptop.Device(), false})
	}
	must(d.Replica().CompactNow(ctx))
	for _, a := range authors() {
		same(t, a, app.Author{Unknown: app.Compacted})
	}
	update(ctx, d, func(b *Board) { check(b.Notes.Delete(0, 1)) })
	same(t, authors()[2].Device, ann.Device())
}

func TestProposedCompactionKeepsAuthors(t *testing.T) {
	ctx := patient(t)
	p, id := newAuthors(t)
	for range 16 {
		update(ctx, p.bob, func(b *Board) { b.Votes++ })
	}
	update(ctx, p.bob, func(b *Board) { check(b.Cards.Delete(app.ID(id))) })
	p.changedBy("bob")

	_, err := p.ann.Replica().Compact(ctx)
	check(err)
	p.changedBy("bob")
	p.changedBy("bob", "Cards")
}

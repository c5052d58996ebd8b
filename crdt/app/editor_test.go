package app_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
)

func TestUndoByOriginAndTime(t *testing.T) {
	ctx, p := patient(t), newPair(t, func(b *Board) { b.Notes.Set("|") })
	left, right := p.ann.Editor(app.EditorOptions{Origin: "left", Pause: time.Hour}), p.ann.Editor(app.EditorOptions{Pause: -1})
	start := must(p.ann.Read(ctx)).Version
	for _, s := range []string{"a", "b"} {
		must(left.Update(ctx, func(b *Board) error { b.Cards.Append(Card{Title: s}); return b.Notes.Insert(0, s) }))
		must(right.Update(ctx, func(b *Board) error { return b.Notes.Append(s) }))
	}
	left.EndGroup()
	must(left.Update(ctx, func(b *Board) error { return b.Notes.Delete(0, 1) }))
	p.sync()
	update(ctx, p.bob, func(b *Board) { check(b.Notes.Append("!")) })
	p.sync()
	for i, step := range []struct {
		do    func(context.Context) (app.Version, error)
		notes string
		cards int
	}{
		{left.Undo, "ba|ab!", 2}, {left.Undo, "|ab!", 0}, {right.Undo, "|a!", 0}, {left.Redo, "ba|a!", 2},
		{left.Undo, "|a!", 0}, {left.Redo, "ba|a!", 2}, {left.Redo, "a|a!", 2}, {right.Undo, "a|!", 2},
	} {
		if got := must(p.ann.ReadAt(ctx, must(step.do(ctx)))).Value; got.Notes.String() != step.notes || got.Cards.Len() != step.cards {
			t.Fatalf("step %d: got %q and %d cards, want %q and %d", i, got.Notes, got.Cards.Len(), step.notes, step.cards)
		}
	}
	if _, err := right.Undo(ctx); !errors.Is(err, app.ErrNoUndo) {
		t.Errorf("Undo of an empty history: %v", err)
	}
	must(right.Update(ctx, func(b *Board) error { b.Votes++; return nil }))
	if undo, redo := right.History(); undo != 1 || redo != 0 {
		t.Errorf("after an edit there are %d undos and %d redos", undo, redo)
	}
	for c := range p.ann.Changes(ctx, start) {
		if len(c.Ops) > 0 {
			same(t, []any{c.Origin, c.Local, len(c.Authors)}, []any{"left", true, 1})
			break
		}
	}
}

func TestCursorsKeepTheirPlace(t *testing.T) {
	var id app.ID
	ctx, p := patient(t), newPair(t, func(b *Board) { id = b.Cards.Append(Card{Notes: app.NewText("🙂 cat")}) })
	path, before := []string{"Cards", string(id), "Notes"}, must(p.ann.Read(ctx)).Version
	c := must(p.ann.Cursor(ctx, before, app.UTF16, 3, path...))
	sticky := c
	sticky.Left = true
	after := update(ctx, p.bob, func(b *Board) {
		check(b.Cards.Update(id, func(c *Card) { check(errors.Join(c.Notes.Insert(2, "fat "), c.Notes.Insert(0, "é"))) }))
	})
	same(t, must(p.bob.Locate(ctx, c, "")), app.Offset{Runes: 7, UTF16: 8, Bytes: 11})
	same(t, must(p.bob.Locate(ctx, sticky, "")).Runes, 3)
	same(t, must(p.bob.Locate(ctx, must(p.bob.Cursor(ctx, after, app.Runes, 8, path...)), before)).Runes, 3)
	update(ctx, p.bob, func(b *Board) { check(b.Cards.Delete(id)) })
	if _, err := p.bob.Locate(ctx, c, ""); !errors.Is(err, app.ErrNotFound) {
		t.Errorf("a cursor in a deleted card: %v", err)
	}
}

func TestPresenceFollowsASession(t *testing.T) {
	type state struct{ Name string }
	ctx, p := patient(t), newPair(t, func(*Board) {})
	s, left := must(app.Enter(ctx, p.bob, state{"Bob"})), false
	for all, err := range app.Presences[state](ctx, p.ann) {
		check(err)
		switch {
		case len(all) == 0 && left:
			return
		case len(all) == 0:
		case all[0].Session != s.ID() || all[0].Local:
			t.Fatalf("got %+v", all)
		case all[0].State.Name == "Bob":
			check(s.Set(ctx, state{"Robert"}))
		default:
			s.Close()
			left = errors.Is(s.Set(ctx, state{}), app.ErrClosed)
		}
	}
	t.Fatal("the session did not end")
}

func TestAMemberJoinsAgainWithoutTheIssuer(t *testing.T) {
	ctx, ann, bob := patient(t), device(t, ""), device(t, "")
	ticket := must(must(app.Create[Board](ctx, ann, "")).Invite(ctx, app.Write))
	first := must(app.Join[Board](ctx, bob, ticket, ""))
	check(ann.Close())
	same(t, must(app.Join[Board](ctx, bob, ticket, "")).ID(), first.ID())
}

func TestMembersAndAttachments(t *testing.T) {
	ctx, p := patient(t), newPair(t, func(*Board) {})
	blob := must(p.ann.Attach(ctx, strings.NewReader("content"), "a.txt"))
	check(p.ann.WaitDelivered(ctx, update(ctx, p.ann, func(b *Board) { b.Cards.Append(Card{File: blob}) })))
	_, card := p.sync().Cards.At(0)
	f := must(p.bob.OpenAttachment(ctx, card.File))
	defer f.Close()
	same(t, string(must(io.ReadAll(f))), "content")

	var bob app.Member
	for _, m := range must(p.ann.Members(ctx)) {
		if !m.Self {
			bob = m
		}
	}
	same(t, bob.Role.String(), "write")
	check(p.ann.SetRole(ctx, bob.ID, app.Read))
	p.sync()
	if _, err := p.bob.Update(ctx, func(b *Board) error { b.Votes++; return nil }); !errors.Is(err, app.ErrRole) {
		t.Errorf("a reader's edit: %v", err)
	}
	check(p.ann.Remove(ctx, bob.ID))
	update(ctx, p.ann, func(b *Board) { b.Name = "secret" })
	same(t, len(must(p.ann.Members(ctx))), 1)
	same(t, must(p.bob.Read(ctx)).Value.Name, "")
}

func TestCopiedAttachmentDoesNotMergeIntoAMap(t *testing.T) {
	type page struct{ File any }
	ctx := patient(t)
	p := newPair(t, func(v *page) { v.File = map[string]any{"title": "none yet"} })
	blob := must(p.ann.Attach(ctx, strings.NewReader("content"), "a.txt"))
	_, err := p.ann.Update(ctx, func(v *page) error {
		v.File = map[string]any{"attachment": blob.Root.String(), "name": blob.Name, "size": blob.Size}
		return nil
	})
	if !errors.Is(err, app.ErrValue) {
		t.Errorf("an attachment without its key: %v", err)
	}
}

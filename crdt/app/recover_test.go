package app_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
)

func TestRecoveryGetsLateWork(t *testing.T) {
	ctx, ann, bob, stale, heir := patient(t), device(t, ""), device(t, ""), device(t, ""), device(t, "")
	hers := must(app.Create[Board](ctx, ann, ""))
	his := must(app.Join[Board](ctx, bob, must(hers.Invite(ctx, app.Write)), ""))
	must(app.Join[Board](ctx, stale, must(hers.Invite(ctx, app.Read)), ""))
	stale.SetOnline(false)
	late := update(ctx, hers, func(b *Board) { b.Notes.Set("late"); b.Cards.Append(Card{Title: "card"}); b.Votes += 2 })
	check(his.Wait(ctx, late))
	key, lost, from := hers.RecoveryKey(), ann.Device(), stale.Node().Addrs()[:1]
	check(ann.Close())
	bob.SetOnline(false)
	stale.SetOnline(true)

	same(t, must(heir.ListRecoverable(ctx, key, from[0])), []string{his.ID()})
	d, r, err := app.Recover[Board](ctx, heir, key, his.ID(), app.RecoverOptions{From: from})
	check(err)
	same(t, r, app.Recovery{Removed: []string{lost}, Unreached: []string{bob.Device()}})
	bob.SetOnline(true)
	check(heir.Node().Connect(ctx, bob.Node().Addrs()[0]))
	for _, err := range d.Watch(ctx) {
		if check(err); must(d.Read(ctx)).Value.Votes > 0 {
			break
		}
	}
	same(t, must(d.Reapply(ctx, "")), app.LostWork{})
	b := must(d.Read(ctx)).Value
	same(t, []any{b.Notes.String(), b.Cards.Len(), b.Votes}, []any{"late", 1, 2})
}

func TestLateWorkIsListedAndCut(t *testing.T) {
	ctx, ann, bob, cem := patient(t), device(t, ""), device(t, ""), device(t, "")
	hers := must(app.Create[Board](ctx, ann, ""))
	his := must(app.Join[Board](ctx, bob, must(hers.Invite(ctx, app.Write)), ""))
	cems := must(app.Join[Board](ctx, cem, must(hers.Invite(ctx, app.Write)), ""))
	check(his.Wait(ctx, update(ctx, cems, func(b *Board) { b.Votes++ })))
	check(cem.Node().Connect(ctx, bob.Node().Addrs()[0]))
	ann.SetOnline(false)
	check(cems.Wait(ctx, update(ctx, his, func(b *Board) { b.Notes.Set("late") })))
	check(hers.Remove(ctx, bob.Device()))
	bob.SetOnline(false)
	ann.SetOnline(true)
	for v, err := range hers.Watch(ctx) {
		if check(err); v.Value.Notes.String() == "late" {
			break
		}
	}

	late := must(hers.LateWork(ctx))[0]
	same(t, []any{late.Device, late.Edits, late.By}, []any{bob.Device(), 1, []string{cem.Device()}})
	if _, err := hers.Revoke(ctx, late.Device, app.RevokeOptions{Cut: "yesterday"}); err == nil {
		t.Error("a cut that is no version is accepted")
	}
	must(hers.Revoke(ctx, late.Device, app.RevokeOptions{Cut: late.Cut}))
	same(t, must(hers.Read(ctx)).Value.Notes.String(), "")
}

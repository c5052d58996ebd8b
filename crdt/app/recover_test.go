package app_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
)

func TestRecoverAndReapply(t *testing.T) {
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
		if check(err); must(d.LostWork(ctx)).Edits > 0 {
			break
		}
	}
	same(t, must(d.Reapply(ctx, "")), app.LostWork{Edits: 1})
	b := must(d.Read(ctx)).Value
	same(t, []any{b.Notes.String(), b.Cards.Len(), b.Votes}, []any{"late", 1, 2})
}

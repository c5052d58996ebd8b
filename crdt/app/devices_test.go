package app_test

import (
	"io"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/node"
)

func TestAKeeperServesAnInvitedCardWhileTheOwnerIsAway(t *testing.T) {
	ctx, dir := patient(t), t.TempDir()
	ann, bob := device(t, dir), device(t, "")
	keeper := must(node.Open(ctx, node.Options{Listen: local().Listen, NoMDNS: true, KeepFor: []peer.ID{ann.Node().ID()}}))
	defer keeper.Close()
	check(ann.Close())
	o := local()
	o.Keepers, o.Recovery = keeper.Addrs()[:1], replica.NewRecoveryKey().Card().String()
	ann = must(app.Open(ctx, dir, o))
	defer ann.Close()

	hers := must(app.Create[Card](ctx, ann, ""))
	same(t, hers.RecoveryKey(), "")
	ticket, blob := must(hers.InviteCard(ctx, bob.Card(), app.Read)), must(hers.Attach(ctx, strings.NewReader("content"), ""))
	v := update(ctx, hers, func(c *Card) { c.File = blob })
	check(hers.WaitKept(ctx, v))
	check(ann.Close())

	his := must(app.Join[Card](ctx, bob, ticket, ""))
	check(his.Wait(ctx, v))
	f := must(his.OpenAttachment(ctx, must(his.Read(ctx)).Value.File))
	defer f.Close()
	same(t, string(must(io.ReadAll(f))), "content")
}

func TestALinkedDeviceGetsTheDocuments(t *testing.T) {
	ctx, laptop, phone := patient(t), device(t, ""), device(t, "")
	first := must(app.Create[Card](ctx, laptop, "card"))
	v := update(ctx, first, func(c *Card) { c.Title = "linked" })
	check(phone.JoinDevice(ctx, must(laptop.LinkDevice(ctx)), "phone"))
	second := must(app.Load[Card](ctx, phone, first.ID()))
	check(second.Wait(ctx, v))
	same(t, must(second.Read(ctx)).Value.Title, "linked")
	members := must(second.Members(ctx))
	same(t, []int{len(members), len(members[0].Devices)}, []int{1, 2})
}

package app_test

import (
	"context"
	"errors"
	"io"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/node"
)

func failsWith(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("got %v, want %v", err, want)
	}
}

// await runs act after the first value, and returns at a later one that satisfies ok.
func await[V any](t *testing.T, values iter.Seq2[V, error], act func(), ok func(V) bool) {
	t.Helper()
	for v, err := range values {
		if check(err); act != nil {
			act()
			act = nil
		} else if ok(v) {
			return
		}
	}
	t.Fatal("the event did not come")
}

func TestMembersHaveNamesAndEvents(t *testing.T) {
	ctx, p := patient(t), newPair(t, func(*Card) {})
	bob := p.apps[1].Device()
	his := func(m app.Membership) app.Member {
		return m.Members[slices.IndexFunc(m.Members, func(m app.Member) bool { return m.ID == bob })]
	}
	await(t, p.ann.WatchMembers(ctx), func() { check(p.bob.SetName(ctx, bob, "Bob")) }, func(m app.Membership) bool { return his(m).Name == "Bob" })
	await(t, p.bob.WatchMembers(ctx), func() { check(p.ann.SetRole(ctx, bob, app.Read)) }, func(m app.Membership) bool { return his(m).Role == app.Read })
	failsWith(t, p.bob.SetName(ctx, bob, "Robert"), app.ErrRole)
	failsWith(t, p.ann.SetName(ctx, bob, "\xff"), app.ErrValue)
	failsWith(t, p.ann.SetName(ctx, "Cem", "Cem"), app.ErrNotFound)
	await(t, p.bob.WatchMembers(ctx), func() { check(p.ann.Remove(ctx, bob)) }, func(m app.Membership) bool { return m.Removed })
	same(t, len(must(p.bob.Members(ctx))), 1)

	var err error
	for _, err = range p.ann.WatchMembers(ctx) {
		p.ann.Close()
	}
	failsWith(t, err, app.ErrClosed)
	for _, err = range p.apps[0].WatchDocs(ctx) {
		check(p.apps[0].Close())
	}
	failsWith(t, err, app.ErrClosed)
}

func namesStayApart[T any](t *testing.T, fill func(*T)) {
	ctx, d := create[T](t)
	before := must(d.Read(ctx))
	check(d.SetName(ctx, must(d.Members(ctx))[0].ID, "Ann"))
	check(must(d.Read(ctx)).Check())
	for c, err := range d.Changes(ctx, before.Version) {
		same(t, []any{len(must(c, err).Ops), c.Value}, []any{0, before.Value})
		break
	}
	for _, f := range []func(*T){fill, func(v *T) { *v = *new(T) }, fill} {
		update(ctx, d, f)
		same(t, must(d.Members(ctx))[0].Name, "Ann")
	}
}

func TestNamesAreNoPartOfTheValue(t *testing.T) {
	namesStayApart(t, func(c *Card) { c.Title = "a" })
	namesStayApart(t, func(m *map[string]int) { *m = map[string]int{"a": 1} })
	namesStayApart(t, func(m *map[string]any) { *m = map[string]any{"a": "b"} })
	namesStayApart(t, func(m *map[string]Card) { *m = map[string]Card{"a": {}} })
	namesStayApart(t, func(l *app.List[string]) { l.Append("a") })
}

func TestJoinRedeemsItsTicket(t *testing.T) {
	ctx, ann, bob := patient(t), device(t, ""), device(t, "")
	hers := must(app.Create[Card](ctx, ann, ""))
	join := func(ticket string) error { _, err := app.Join[Card](ctx, bob, ticket, "card"); return err }
	read, write, withdrawn := must(hers.Invite(ctx, app.Read)), must(hers.Invite(ctx, app.Write)), must(hers.Invite(ctx, app.Write))
	check(ann.Withdraw(ctx, withdrawn))
	failsWith(t, join(withdrawn), app.ErrRedeemed)
	check(join(read))
	failsWith(t, ann.Withdraw(ctx, read), app.ErrRedeemed)
	failsWith(t, bob.Withdraw(ctx, write), app.ErrTicket)
	check(join(write))
	his := must(app.Load[Card](ctx, bob, "card"))
	update(ctx, his, func(c *Card) { c.Title = "promoted" })

	bob.SetOnline(false)
	check(join(write))
	check(hers.Remove(ctx, bob.Device()))
	again := must(hers.Invite(ctx, app.Write))
	failsWith(t, join(again), app.ErrOffline)
	bob.SetOnline(true)
	failsWith(t, join(write), app.ErrRedeemed)
	check(join(again))
	check(hers.Wait(ctx, update(ctx, his, func(c *Card) { c.Title = "back" })))
}

func TestLinkedDevicesAreListedAndUnlinked(t *testing.T) {
	ctx, laptop, phone := patient(t), device(t, ""), device(t, "")
	check(phone.JoinDevice(ctx, must(laptop.LinkDevice(ctx)), "phone"))
	await(t, phone.WatchDocs(ctx), func() { must(app.Create[Card](ctx, laptop, "new")) }, func(docs []string) bool { return slices.Contains(docs, "new") })
	same(t, slices.Contains(must(laptop.Devices(ctx)), app.Device{ID: phone.Device(), Name: "phone"}), true)
	blob := attachTo(ctx, must(app.Load[Card](ctx, phone, "new")), 100)
	same(t, must(laptop.Unlink(ctx, phone.Device())), app.Unlinked{Removed: []string{"new"}})
	same(t, readAll(ctx, must(app.Load[Card](ctx, laptop, "new")), blob), blob.Size)
	await(t, phone.WatchDocs(ctx), func() { check(phone.Forget(ctx, "new")) }, func(docs []string) bool { return len(docs) == 0 })
}

func attachTo(ctx context.Context, d *app.Doc[Card], size int64) app.Blob {
	blob := must(d.Attach(ctx, io.LimitReader(rand.NewChaCha8([32]byte{}), size), "file"))
	check(d.WaitDelivered(ctx, update(ctx, d, func(c *Card) { c.File = blob })))
	return blob
}

func readAll(ctx context.Context, d *app.Doc[Card], blob app.Blob) int64 {
	f := must(d.OpenAttachment(ctx, blob))
	defer f.Close()
	return must(io.Copy(io.Discard, f))
}

func TestRemovalFetchesOrListsAttachments(t *testing.T) {
	ctx, p := patient(t), newPair(t, func(*Card) {})
	blob := attachTo(ctx, p.bob, 1<<20)
	p.apps[0].SetOnline(false)
	same(t, must(p.ann.Revoke(ctx, p.apps[1].Device(), app.RevokeOptions{})).Missing, []app.Blob{blob})
	p.apps[0].SetOnline(true)
	must(app.Join[Card](ctx, p.apps[1], must(p.ann.Invite(ctx, app.Read)), ""))
	same(t, must(p.ann.Revoke(ctx, p.apps[1].Device(), app.RevokeOptions{})), app.Revoked{})
	same(t, readAll(ctx, p.ann, blob), blob.Size)
}

func TestAttachmentsFollowTheSwitchAndShowInTheStatus(t *testing.T) {
	ctx, p := patient(t), newPair(t, func(*Card) {})
	blob := attachTo(ctx, p.ann, 8<<20)
	same(t, withoutPeers(t, must(p.ann.Status(ctx))), app.Status{Delivered: true, Unsent: []app.Blob{blob}})
	f := must(p.bob.OpenAttachment(ctx, blob))
	var read int64
	for _, a := range p.apps {
		a.SetOnline(false)
		n, err := io.Copy(io.Discard, f)
		failsWith(t, err, node.ErrAttachmentUnavailable)
		read += n
		a.SetOnline(true)
	}
	same(t, must(p.bob.Status(ctx)).Missing, []app.Blob{blob})
	same(t, read+must(io.Copy(io.Discard, f)), blob.Size)
	check(f.Close())
	for i, d := range []*app.Doc[Card]{p.ann, p.bob} {
		same(t, []any{i, withoutPeers(t, must(d.Status(ctx)))}, []any{i, app.Status{Delivered: true}})
	}
	p.apps[0].SetOnline(false)
	same(t, withoutPeers(t, must(p.ann.Status(ctx))), app.Status{})
}

func TestCreateWhileTheKeeperIsUnreachable(t *testing.T) {
	ctx, dir := patient(t), t.TempDir()
	ann := device(t, dir)
	keeper := must(node.Open(ctx, node.Options{Listen: local().Listen, NoMDNS: true, KeepFor: []peer.ID{ann.Node().ID()}}))
	defer keeper.Close()
	check(ann.Close())
	o := local()
	o.Keepers = keeper.Addrs()[:1]
	ann = must(app.Open(ctx, dir, o))
	defer ann.Close()
	must(keeper.Docs()).SetOnline(false)
	d := must(app.Create[Card](ctx, ann, ""))
	blob := must(d.Attach(ctx, strings.NewReader("content"), ""))
	v := update(ctx, d, func(c *Card) { c.File = blob })
	must(keeper.Docs()).SetOnline(true)
	check(d.WaitKept(ctx, v))
	same(t, withoutPeers(t, must(d.Status(ctx))), app.Status{Delivered: true})
}

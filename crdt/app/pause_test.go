package app_test

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
)

func TestAPausedAppIsCutOffAndResumesWithinTwoSeconds(t *testing.T) {
	for _, listen := range []string{"/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1"} {
		ctx, o := patient(t), app.Options{Listen: []string{listen}, NoMDNS: true}
		laptop, phone := must(app.Open(ctx, "", o)), must(app.Open(ctx, "", o))
		defer laptop.Close()
		defer phone.Close()
		p := &pair[Card]{t: t, ann: must(app.Create[Card](ctx, laptop, "doc"))}
		p.bob = must(app.Join[Card](ctx, phone, must(p.ann.Invite(ctx, app.Write)), "doc"))

		for _, paused := range [][]*app.App{{phone}, {phone, phone}, {phone, laptop}} {
			for _, a := range paused {
				check(a.Pause())
			}
			blob := must(p.ann.Attach(ctx, strings.NewReader("content"), ""))
			update(ctx, p.ann, func(c *Card) { c.File = blob })
			update(ctx, p.bob, func(c *Card) { c.Title += "x" })
			same(t, device(t, "").Node().Connect(ctx, phone.Node().Addrs()[0]) != nil, true)
			same(t, phone.Node().Connect(ctx, laptop.Node().Addrs()[0]) != nil, true)
			same(t, errors.Is(p.bob.Replica().Sync(ctx), app.ErrOffline), true)
			same(t, len(phone.Node().Peers()), 0)

			began := time.Now()
			for _, a := range paused {
				check(a.Resume())
			}
			f := must(p.bob.OpenAttachment(ctx, p.sync().File))
			took := time.Since(began)
			same(t, string(must(io.ReadAll(f))), "content")
			check(f.Close())
			t.Logf("%s: synced after %v", listen, took)
			if took > 2*time.Second {
				t.Error("that is too late")
			}
		}
	}
}

func TestResumeKeepsTheChoiceOfSetOnline(t *testing.T) {
	a := device(t, "")
	for _, online := range []bool{false, true} {
		check(a.Pause())
		a.SetOnline(online)
		same(t, a.Online(), false)
		check(a.Resume())
		same(t, a.Online(), online)
	}
}

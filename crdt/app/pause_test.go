package app_test

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/x/simlibp2p"
	"github.com/marcopolo/simnet"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/node"
)

func TestAPausedAppIsCutOffAndResumes(t *testing.T) {
	for _, listen := range []string{"/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1"} {
		took := pauseAndResume(t, func() *node.Node {
			return must(node.Open(patient(t), node.Options{Listen: []string{listen}, NoMDNS: true}))
		})
		t.Logf("%s: synced after %v", listen, took)
	}
}

// Time is virtual here, since a busy machine can stall a real socket's test for longer than the limit.
func TestAPausedAppResumesWithinTwoSeconds(t *testing.T) {
	const latency = 20 * time.Millisecond
	expectQuickResume := func(t *testing.T, listen string, transport func(netip.Addr) libp2p.Option) {
		ip := netip.MustParseAddr("10.0.0.0")
		took := pauseAndResume(t, func() *node.Node {
			ip = ip.Next()
			o := node.Options{Listen: []string{fmt.Sprintf(listen, ip)}, NoMDNS: true, Libp2p: []libp2p.Option{transport(ip)}}
			return must(node.Open(patient(t), o))
		})
		if took > 2*time.Second {
			t.Errorf("%s: the devices have synced after %v, want at most 2s", listen, took)
		}
	}

	synctest.Test(t, func(t *testing.T) {
		streams := fabric.New(fabric.Options{Latency: func(_, _ netip.Addr) time.Duration { return latency }})
		defer streams.Close()
		expectQuickResume(t, "/ip4/%s/tcp/4001", func(ip netip.Addr) libp2p.Option {
			return streams.NIC(ip, fabric.Line{}).Transport()
		})
	})

	synctest.Test(t, func(t *testing.T) {
		packets := &simnet.Simnet{LatencyFunc: simnet.StaticLatency(latency)}
		packets.Start()
		defer packets.Close()
		link := simnet.LinkSettings{BitsPerSecond: 100 * simlibp2p.OneMbps}
		expectQuickResume(t, "/ip4/%s/udp/4001/quic-v1", func(netip.Addr) libp2p.Option {
			return simlibp2p.QUICSimnet(packets, simnet.NodeBiDiLinkSettings{Uplink: link, Downlink: link})
		})
	})
}

// pauseAndResume checks that paused devices are cut off, and returns the longest time from a Resume until they have synced.
func pauseAndResume(t *testing.T, openNode func() *node.Node) (longest time.Duration) {
	ctx := patient(t)
	laptop, phone := must(app.On(openNode())), must(app.On(openNode()))
	defer laptop.Node().Close()
	defer phone.Node().Close()
	p := &pair[Card]{t: t, ann: must(app.Create[Card](ctx, laptop, "doc"))}
	p.bob = must(app.Join[Card](ctx, phone, must(p.ann.Invite(ctx, app.Write)), "doc"))

	for _, paused := range [][]*app.App{{phone}, {phone, phone}, {phone, laptop}} {
		for _, a := range paused {
			check(a.Pause())
		}
		blob := must(p.ann.Attach(ctx, strings.NewReader("content"), ""))
		update(ctx, p.ann, func(c *Card) { c.File = blob })
		update(ctx, p.bob, func(c *Card) { c.Title += "x" })

		stranger := openNode()
		same(t, stranger.Connect(ctx, phone.Node().Addrs()[0]) != nil, true)
		check(stranger.Close())
		same(t, phone.Node().Connect(ctx, laptop.Node().Addrs()[0]) != nil, true)
		same(t, errors.Is(p.bob.Replica().Sync(ctx), app.ErrOffline), true)
		same(t, len(phone.Node().Peers()), 0)

		began := time.Now()
		for _, a := range paused {
			check(a.Resume())
		}
		f := must(p.bob.OpenAttachment(ctx, p.sync().File))
		longest = max(longest, time.Since(began))
		same(t, string(must(io.ReadAll(f))), "content")
		check(f.Close())
	}
	return longest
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

package sim_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// relayed gives f two nodes. punchAfter connects them by a relay, and directly after a time.
func relayed(t *testing.T, limits []relay.Option, f func(p pair, sender, receiver *node.Node, punchAfter func(time.Duration))) {
	synctest.Test(t, func(t *testing.T) {
		p := pair{T: t}
		net := fabric.New(fabric.Options{Latency: func(_, _ netip.Addr) time.Duration { return 20 * time.Millisecond }, Seed: 1})
		defer net.Close()
		var hosts []host.Host
		for i := range 3 {
			addr := netip.AddrFrom4([4]byte{20, 1, byte(i), 1})
			h, err := libp2p.New(net.NIC(addr, fabric.Line{Up: 4e6}).Transport(), libp2p.ListenAddrStrings(fmt.Sprintf("/ip4/%s/tcp/4001", addr)),
				libp2p.DisableMetrics(), libp2p.EnableRelay(), libp2p.DisableIdentifyAddressDiscovery())
			must.Succeed(p, err)
			defer h.Close()
			hosts = append(hosts, h)
		}
		service, err := relay.New(hosts[2], limits...)
		must.Succeed(p, err)
		defer service.Close()
		var nodes []*node.Node
		for _, h := range hosts[:2] {
			n, err := node.Open(t.Context(), node.Options{Host: h, NoMDNS: true})
			must.Succeed(p, err)
			defer n.Close()
			nodes = append(nodes, n)
		}
		_, err = client.Reserve(t.Context(), hosts[0], *host.InfoFromHost(hosts[2]))
		must.Succeed(p, err)
		f(p, nodes[0], nodes[1], func(d time.Duration) {
			way := hosts[2].Addrs()[0].Encapsulate(ma.StringCast("/p2p/" + hosts[2].ID().String() + "/p2p-circuit"))
			must.Succeed(p, hosts[1].Connect(t.Context(), peer.AddrInfo{ID: hosts[0].ID(), Addrs: []ma.Multiaddr{way}}))
			time.AfterFunc(d, func() {
				hosts[1].Connect(network.WithForceDirectDial(t.Context(), "punch"), *host.InfoFromHost(hosts[0]))
			})
		})
	})
}

// atEveryMoment has the punch fall into the proof, the redemption and the transfer, and end a limited connection.
func atEveryMoment(t *testing.T, f func(p pair, sender, receiver *node.Node, connect func())) {
	run := func(name string, after time.Duration, limits ...relay.Option) {
		t.Run(name, func(t *testing.T) {
			relayed(t, limits, func(p pair, sender, receiver *node.Node, punchAfter func(time.Duration)) {
				f(p, sender, receiver, func() { punchAfter(after) })
			})
		})
	}
	for _, after := range []time.Duration{0, 40, 100, 200, 500} {
		run(fmt.Sprint(after*time.Millisecond), after*time.Millisecond, relay.WithInfiniteLimits())
	}
	run("limited, at once", 0)
	run("limited, late", 3*time.Second)
}

func TestTicketSurvivesPunch(t *testing.T) {
	atEveryMoment(t, func(p pair, sender, receiver *node.Node, connect func()) {
		data := bytes.Repeat([]byte("film"), 100_000)
		root, err := sender.Add(p.Context(), bytes.NewReader(data), node.AddOptions{Share: &node.ShareOptions{}})
		must.Succeed(p, err)
		text, err := sender.Ticket(p.Context(), root.Cid)
		must.Succeed(p, err)
		connect()
		ctx, cancel := context.WithTimeout(p.Context(), 6*time.Second)
		defer cancel()
		_, err = receiver.OpenTicket(ctx, text)
		must.Succeed(p, err)
		f, err := receiver.OpenFile(ctx, unixfs.Path{Root: root.Cid})
		must.Succeed(p, err)
		defer f.Close()
		if got, err := io.ReadAll(f); !bytes.Equal(got, data) {
			p.Errorf("read %d bytes, %v", len(got), err)
		}
	})
}

func TestDocumentSurvivesPunch(t *testing.T) {
	atEveryMoment(t, func(p pair, sender, receiver *node.Node, connect func()) {
		ticket, last := p.invite(sender, 30)
		connect()
		ctx, cancel := context.WithTimeout(p.Context(), 8*time.Second) // before any periodic comparison
		defer cancel()
		d, err := p.docs(receiver).Join(ctx, ticket, "notes")
		must.Succeed(p, err)
		if has, err := d.Has(ctx, last); !has {
			p.Fatalf("the document is incomplete: %v", err)
		}
		back, err := d.Update(ctx, func(tx *crdt.Tx) error { tx.Set("by", "guest"); return nil })
		must.Succeed(p, err)
		own, err := p.docs(sender).Open(ctx, "notes")
		must.Succeed(p, err)
		must.Succeed(p, own.Wait(ctx, back))
		must.Succeed(p, d.Wait(ctx, p.write(sender, 1)))
	})
}

func TestConnSurvivesPunch(t *testing.T) {
	test := func(p pair, server, client *node.Node, connect func()) {
		l := must.Get(server.Listen("clock"))
		connect()
		dialled := must.Get(client.Dial(p.Context(), server.ID().String(), "clock"))
		defer dialled.Close()
		accepted := must.Get(l.Accept())
		defer accepted.Close()

		for range 30 {
			time.Sleep(time.Second)
			must.Get(accepted.Write([]byte{1}))
			must.Get(dialled.Read(make([]byte, 1)))
		}
	}
	atEveryMoment(t, test)
	t.Run("after the dial", func(t *testing.T) {
		relayed(t, []relay.Option{relay.WithInfiniteLimits()}, func(p pair, server, client *node.Node, punchAfter func(time.Duration)) {
			test(p, server, client, func() { punchAfter(10 * time.Second) })
		})
	})
}

package node_test

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	mh "github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/gossip"
	docwire "github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// stranger is a host that speaks bitswap and the swarm protocol, and connects to n.
func stranger(t *testing.T, n *node.Node) host.Host {
	t.Helper()
	h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.DisableMetrics(), libp2p.DisableRelay())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	for _, id := range []protocol.ID{wire.Protocol120, frame.Protocol} {
		h.SetStreamHandler(id, func(s network.Stream) { s.Reset() })
	}
	if err := h.Connect(t.Context(), addrInfo(t, n.Addrs()[0])); err != nil {
		t.Fatal(err)
	}
	return h
}

// say writes a message on a stream of its own.
func say(ctx context.Context, h host.Host, to peer.ID, id protocol.ID, message []byte) error {
	s, err := h.NewStream(network.WithNoDial(ctx, "test"), to, id)
	if err != nil {
		return err
	}
	if _, err := s.Write(message); err != nil {
		return errors.Join(err, s.Reset())
	}
	_ = s.CloseWrite() // the other side may have read it, and have reset the stream
	return nil
}

// announcer has h say things in a topic of the node's network.
func announcer(t *testing.T, h host.Host, topic string) func(context.Context, []byte) error {
	t.Helper()
	g, err := gossip.New(h, gossip.Options{Network: "test"})
	if err != nil {
		t.Fatal(err)
	}
	joined, err := g.Join(topic, nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- g.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("gossip: %v", err)
		}
	})
	testbed.Await(t, time.Minute, "member of the topic", func() bool { return len(joined.Peers()) > 0 })
	return joined.Publish
}

// pieceMax is after how many pieces of garbage the sender must be gone.
const pieceMax = 10

// Whatever garbage a peer sends, it is soon gone for all protocols, and does not come back.
func TestGarbage(t *testing.T) {
	junk := []byte("\xff\xff\xff\xff is no message of any protocol")
	prefixed := append(binary.AppendUvarint(nil, uint64(len(junk))), junk...)
	type sending func(ctx context.Context, i byte) error
	for name, prepare := range map[string]func(*testing.T, *node.Node, host.Host) sending{
		"corrupt blocks": func(t *testing.T, n *node.Node, h host.Host) sending {
			raw := cid.Prefix{Version: 1, Codec: cid.Raw, MhType: mh.SHA2_256, MhLength: 32}
			return func(ctx context.Context, i byte) error {
				s, err := h.NewStream(network.WithNoDial(ctx, "test"), n.ID(), wire.Protocol120)
				if err != nil {
					return err
				}
				m := &wire.Message{Payloads: []wire.Payload{{Prefix: raw, Data: []byte{i}}}}
				return errors.Join(wire.NewWriter(s, wire.Protocol120).Write(m), s.CloseWrite())
			}
		},
		"bitswap": func(_ *testing.T, n *node.Node, h host.Host) sending {
			return func(ctx context.Context, _ byte) error { return say(ctx, h, n.ID(), wire.Protocol120, prefixed) }
		},
		"swarm": func(_ *testing.T, n *node.Node, h host.Host) sending {
			return func(ctx context.Context, _ byte) error {
				return say(ctx, h, n.ID(), frame.Protocol, []byte{3, 0x10, 0xff, 0xff}) // of a kind that is known
			}
		},
		"gossip": func(t *testing.T, n *node.Node, h host.Host) sending {
			topic, err := n.Gossip().Join("news", nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := topic.Subscribe(); err != nil {
				t.Fatal(err)
			}
			// An RPC whose field 2 is a message with a topic, field 4, and without a signature.
			unsigned := "\x16\x12\x14\x22\x12/p2pnode/test/news"
			return func(ctx context.Context, _ byte) error {
				return say(ctx, h, n.ID(), "/meshsub/1.1.0", []byte(unsigned))
			}
		},
		"commits": func(t *testing.T, n *node.Node, h host.Host) sending {
			d, err := docs(t, n).CreatePublic(t.Context(), "notes")
			if err != nil {
				t.Fatal(err)
			}
			tag := docwire.Topic(d.ID())
			publish := announcer(t, h, "crdt/"+hex.EncodeToString(tag[:]))
			return func(ctx context.Context, i byte) error {
				forged := docwire.Announcement{Commits: 2, Heads: []docwire.Head{{ID: commit.ID{i}, Author: docs(t, n).Author()}}}
				return publish(ctx, must.Get(forged.Seal(d.ID(), h.ID())))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := online(t, node.Options{})
			h := stranger(t, n)
			send := prepare(t, n, h)
			here := func() bool { return n.Stats().Peers > 0 }
			testbed.Await(t, time.Minute, "peer", here)
			sent := 0
			for ; sent < pieceMax && n.PeerScore(h.ID()).Status != node.PeerBanned; sent++ {
				faults := n.Stats().Standing.Faults
				if err := send(t.Context(), byte(sent)); err != nil && here() {
					t.Fatal(err)
				}
				// What comes before the node has got to know its sender counts for nothing.
				patience := time.Now().Add(2 * time.Second)
				testbed.Await(t, time.Minute, "fault", func() bool { return n.Stats().Standing.Faults > faults || time.Now().After(patience) })
			}
			testbed.Await(t, time.Minute, "farewell", func() bool { return !here() })
			t.Logf("gone after %d pieces: %+v", sent, n.PeerScore(h.ID()))
			if n.Stats().DHT.TableSize > 0 {
				t.Error("it is in the table of the DHT still")
			}
			if err := h.Connect(t.Context(), addrInfo(t, n.Addrs()[0])); err == nil {
				testbed.Await(t, time.Minute, "refusal", func() bool { return !here() && len(h.Network().Peers()) == 0 })
			}
		})
	}
}

// A ban holds on a host that was made without the node, and for one that has a gater of its own.
func TestBanPeer(t *testing.T) {
	own, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.DisableMetrics(), libp2p.DisableRelay())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { own.Close() })
	gater := new(shutOnce)
	gater.dials.Add(1) // it is open now
	for name, o := range map[string]node.Options{
		"plain": {}, "own host": {Host: own}, "own gater": {Libp2p: []libp2p.Option{libp2p.ConnectionGater(gater)}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, a, b := t.Context(), online(t, o), online(t, node.Options{})
			here := func() bool { return a.Stats().Peers > 0 }
			if err := b.Connect(ctx, a.Addrs()[0]); err != nil {
				t.Fatal(err)
			}
			testbed.Await(t, time.Minute, "peer", here)
			if err := a.BanPeer(ctx, b.ID()); err != nil {
				t.Fatal(err)
			}
			testbed.Await(t, time.Minute, "farewell", func() bool { return !here() && b.Stats().Peers == 0 })
			if err := b.Connect(ctx, a.Addrs()[0]); err == nil {
				testbed.Await(t, time.Minute, "refusal", func() bool { return !here() && b.Stats().Peers == 0 })
			}
			if err := a.Connect(ctx, b.Addrs()[0]); !errors.Is(err, node.ErrBanned) {
				t.Errorf("connect to who is banned: %v, want ErrBanned", err)
			}
			if err := a.AllowPeer(ctx, b.ID()); err != nil {
				t.Fatal(err)
			}
			if err := a.Connect(ctx, b.Addrs()[0]); err != nil {
				t.Errorf("connect to who is allowed again: %v", err)
			}
			if got := a.PeerScore(b.ID()); got.Status != node.PeerTrusted || got.Score != 0 {
				t.Errorf("who is allowed has %+v", got)
			}
			if err := a.BanPeer(ctx, a.ID()); !errors.Is(err, node.ErrSelf) {
				t.Errorf("ban oneself: %v, want ErrSelf", err)
			}
		})
	}
}

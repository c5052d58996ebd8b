package node_test

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// spy is a host that notes all that others say to it.
type spy struct {
	host.Host
	mu    *sync.Mutex
	heard *bytes.Buffer
}

func newSpy(t *testing.T) spy {
	t.Helper()
	h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	return spy{h, new(sync.Mutex), new(bytes.Buffer)}
}

func (s spy) SetStreamHandler(p protocol.ID, handle network.StreamHandler) {
	s.Host.SetStreamHandler(p, func(st network.Stream) { handle(overheard{st, s}) })
}

func (s spy) NewStream(ctx context.Context, p peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	st, err := s.Host.NewStream(ctx, p, protocols...)
	if err != nil {
		return nil, err
	}
	return overheard{st, s}, nil
}

// of reports whether a block was named.
func (s spy) of(c cid.Cid) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return bytes.Contains(s.heard.Bytes(), c.Hash()[2:])
}

type overheard struct {
	network.Stream
	by spy
}

func (o overheard) Read(b []byte) (int, error) {
	n, err := o.Stream.Read(b)
	o.by.mu.Lock()
	defer o.by.mu.Unlock()
	o.by.heard.Write(b[:n])
	return n, err
}

// A DHT server that is connected to all holders hears no CID of a share, not even that of a block that is nowhere.
// A late receiver gets the share from another one when the issuer is gone.
func TestUnlisted(t *testing.T) {
	ctx, watch := t.Context(), newSpy(t)
	hub := online(t, node.Options{Host: watch})
	store := blockstore.NewMem()
	maker := online(t, node.Options{Bootstrap: hub.Addrs(), Store: store})
	first, late := online(t, node.Options{Bootstrap: hub.Addrs()}), online(t, node.Options{Bootstrap: hub.Addrs()})
	for _, n := range []*node.Node{maker, first, late} {
		if err := n.Connect(ctx, hub.Addrs()[0]); err != nil {
			t.Fatal(err)
		}
	}
	whole, broken := randomBytes(1, 3<<20), randomBytes(2, 3<<20)
	given := shared(t, maker, whole, node.ShareOptions{})
	a, err := first.OpenTicket(ctx, given)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(read(t, ctx, first, a.Cid), whole) {
		t.Error("another file")
	}

	b, err := first.OpenTicket(ctx, shared(t, maker, broken, node.ShareOptions{}))
	if err != nil {
		t.Fatal(err)
	}
	var blocks, leaves []cid.Cid
	for c, err := range store.All(ctx) {
		if err != nil {
			t.Fatal(err)
		}
		if blocks = append(blocks, c); c.Type() == cid.Raw {
			if data, err := store.Get(ctx, c); err == nil && bytes.Contains(broken, data.RawData()) {
				leaves = append(leaves, c)
			}
		}
	}
	if err := store.Delete(ctx, leaves[len(leaves)-1]); err != nil {
		t.Fatal(err)
	}
	f, err := first.OpenFile(ctx, unixfs.Path{Root: b.Cid})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteTo(new(bytes.Buffer)); !errors.Is(err, block.ErrNotFound) {
		t.Errorf("a block is nowhere: %v", err)
	}
	f.Close()

	if err := maker.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := late.OpenTicket(ctx, given); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(read(t, ctx, late, a.Cid), whole) {
		t.Error("another file")
	}
	known, err := ticket.Parse(given)
	if err != nil {
		t.Fatal(err)
	}
	if !watch.of(known.Secret.Key()) {
		t.Error("nobody has asked for the key: the watch is blind")
	}
	for _, c := range blocks {
		if watch.of(c) {
			t.Errorf("the DHT has heard of %s", c)
		}
	}
}

// A relay that carries a whole share sees neither its CIDs nor its bytes.
func TestRelayReadsNoShare(t *testing.T) {
	t.Parallel()
	ctx, watch := t.Context(), newSpy(t)
	carrier, err := relay.New(watch, relay.WithInfiniteLimits())
	must.Succeed(t, err)
	defer carrier.Close()
	online(t, node.Options{Host: watch})
	home, err := libp2p.New(libp2p.NoListenAddrs, libp2p.EnableRelay())
	must.Succeed(t, err)
	t.Cleanup(func() { home.Close() })
	issuer, data := online(t, node.Options{Host: home}), randomBytes(1, 2<<20)
	given := parsed(t, shared(t, issuer, data, node.ShareOptions{}))
	_, err = client.Reserve(ctx, home, peer.AddrInfo{ID: watch.ID(), Addrs: watch.Addrs()})
	must.Succeed(t, err)
	given.Peer.Addrs = []ma.Multiaddr{ma.StringCast(watch.Addrs()[0].String() + "/p2p/" + watch.ID().String() + "/p2p-circuit")}
	guest, err := libp2p.New(libp2p.NoListenAddrs, libp2p.EnableRelay()) // or the issuer may dial it, past the relay
	must.Succeed(t, err)
	t.Cleanup(func() { guest.Close() })
	mustReceive(t, online(t, node.Options{Host: guest}), given.String(), data)
	for _, c := range family(t, issuer, given.Root) {
		if watch.of(c) {
			t.Errorf("the relay has heard of %s", c)
		}
	}
	watch.mu.Lock()
	defer watch.mu.Unlock()
	if plain := bytes.Contains(watch.heard.Bytes(), data[:32]); plain || watch.heard.Len() < len(data) {
		t.Errorf("the relay has carried %d bytes; in the clear: %t", watch.heard.Len(), plain)
	}
}

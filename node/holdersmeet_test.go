package node_test

import (
	"bytes"
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// wakingStore answers no Get before a given time.
type wakingStore struct {
	blockstore.Store
	awake atomic.Pointer[time.Time]
}

func (s *wakingStore) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if at := s.awake.Load(); at != nil {
		<-time.After(time.Until(*at))
	}
	return s.Store.Get(ctx, c)
}

// awaitHolder returns when the hub's DHT names a node as a holder of a ticket's content.
func awaitHolder(t *testing.T, hub, holder *node.Node, text string) {
	t.Helper()
	given, err := ticket.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for again := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-again {
		for p, err := range hub.FindProviders(ctx, given.Secret.Key()) {
			if err == nil && p.ID == holder.ID() {
				return
			}
		}
	}
	t.Fatal("the DHT does not name the holder")
}

// A receiver joins the swarm even if its first block takes seconds, as it does where UDP is blocked.
func TestSlowStartBecomesHolder(t *testing.T) {
	t.Parallel()
	hub, store := online(t, node.Options{}), &wakingStore{Store: blockstore.NewMem()}
	maker, receiver := online(t, node.Options{Bootstrap: hub.Addrs(), Store: store}), online(t, node.Options{Bootstrap: hub.Addrs()})
	text := shared(t, maker, randomBytes(1, 2<<20), node.ShareOptions{})
	s, err := receiver.OpenTicket(t.Context(), text)
	if err != nil {
		t.Fatal(err)
	}
	awake := time.Now().Add(2500 * time.Millisecond)
	store.awake.Store(&awake)
	read(t, t.Context(), receiver, s.Cid)
	awaitHolder(t, hub, receiver, text)
}

// A ticket keeps working when none of the addresses in it does.
func TestTicketAfterMove(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	hub := online(t, node.Options{})
	// As at home, neither end is a DHT server, so no lookup connects them in passing.
	o := node.Options{Bootstrap: hub.Addrs(), Repo: t.TempDir(), NoNATTraversal: true, Libp2p: []libp2p.Option{libp2p.ForceReachabilityPrivate()}}
	maker, data := online(t, o), randomBytes(1, 2<<20)
	text := shared(t, maker, data, node.ShareOptions{})
	awaitHolder(t, hub, maker, text)
	old, _ := peer.SplitAddr(ma.StringCast(maker.Addrs()[0]))
	if err := maker.Close(); err != nil {
		t.Fatal(err)
	}
	silent, err := manet.Listen(old)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	o.Listen = []string{"/ip4/127.0.0.1/udp/0/quic-v1"}
	if err := online(t, o).Connect(t.Context(), hub.Addrs()[0]); err != nil {
		t.Fatal(err)
	}
	o.Repo, o.Listen = "", nil
	receiver := online(t, o)
	s, err := receiver.OpenTicket(t.Context(), text)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(read(t, t.Context(), receiver, s.Cid), data) {
		t.Error("got another file")
	}
}

// More downloads run than search for holders at a time. The last one joins its swarm all the same.
func TestEachOfManyDownloadsBecomesHolder(t *testing.T) {
	t.Parallel()
	hub := online(t, node.Options{})
	maker, receiver := online(t, node.Options{Bootstrap: hub.Addrs()}), online(t, node.Options{Bootstrap: hub.Addrs()})
	var last string
	for i := range 20 {
		last = shared(t, maker, randomBytes(byte(i), 1000), node.ShareOptions{})
		root := must.Get(receiver.OpenTicket(t.Context(), last)).Cid
		defer must.Get(receiver.OpenFile(t.Context(), unixfs.Path{Root: root})).Close()
	}
	awaitHolder(t, hub, receiver, last)
}

package gossip_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"sync"
	"testing"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	dssync "github.com/ipfs/go-datastore/sync"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// person is a peer that keeps its key, its address and its store.
type person struct {
	t     testing.TB
	key   crypto.PrivKey
	addr  string
	store ds.Batching
	host  host.Host
	topic *gossip.Topic
	stop  func()
}

func newPerson(t testing.TB) *person {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return &person{t: t, key: key, addr: "/ip4/127.0.0.1/tcp/0", store: dssync.MutexWrap(ds.NewMapDatastore())}
}

// start has the person come into a topic, and returns what makes them leave all at once.
func (p *person) start(name string) *gossip.Gossip {
	p.t.Helper()
	h, err := libp2p.New(libp2p.Identity(p.key), libp2p.NoListenAddrs, libp2p.DisableRelay())
	if err != nil {
		p.t.Fatal(err)
	}
	// Whoever dials before libp2p can say who it is never learns what it speaks, so that comes last.
	if err := h.Network().Listen(ma.StringCast(p.addr)); err != nil {
		p.t.Fatal(err)
	}
	g, err := gossip.New(h, gossip.Options{Store: p.store})
	if err != nil {
		p.t.Fatal(err)
	}
	p.host, p.addr = h, h.Network().ListenAddresses()[0].String()
	end := run(p.t, g)
	p.stop = sync.OnceFunc(func() { end(); h.Close() })
	p.t.Cleanup(p.stop)
	p.topic, _ = join(p.t, g, name, nil)
	return g
}

// remembers tells whether it is in the store where somebody listens.
func (p *person) remembers() bool {
	for e, err := range ds.QueryIter(context.Background(), p.store, query.Query{}) {
		if err != nil {
			p.t.Fatal(err)
		}
		if bytes.Contains(e.Value, []byte("/ip4/127.0.0.1/tcp/")) {
			return true
		}
	}
	return false
}

// TestMeetAgain: two who were in a topic, and whom nobody else knows, find each other when they come
// back, whoever of them had called, and though one alone remembers.
func TestMeetAgain(t *testing.T) {
	a, b := newPerson(t), newPerson(t)
	a.start("news")
	b.start("news")
	connect(t, b.host, a.host)
	testbed.Await(t, deadline, "note of who was met", func() bool { return a.remembers() && b.remembers() })
	for _, forgetful := range []*person{nil, a, b} {
		a.stop()
		b.stop()
		if forgetful != nil {
			forgetful.store = dssync.MutexWrap(ds.NewMapDatastore())
		}
		a.start("news")
		b.start("news")
		testbed.Await(t, deadline, "meeting", func() bool { return len(a.topic.Peers()) == 1 && len(b.topic.Peers()) == 1 })
		testbed.Await(t, deadline, "note of who was met", func() bool { return a.remembers() && b.remembers() })
	}
}

// TestIntroduce: who is introduced is dialled when the topic is joined, and after a restart.
func TestIntroduce(t *testing.T) {
	a, b := newPerson(t), newPerson(t)
	a.start("news")
	g := b.start("other")
	if err := g.Introduce(t.Context(), "news", peer.AddrInfo{ID: a.host.ID(), Addrs: a.host.Addrs()}); err != nil {
		t.Fatal(err)
	}
	b.stop()
	b.start("news")
	testbed.Await(t, deadline, "meeting", func() bool { return len(a.topic.Peers()) == 1 && len(b.topic.Peers()) == 1 })
}

package gossip_test

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"
	"testing"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/test"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// directory is a Finder that all peers of a test share.
type directory struct {
	mu      sync.Mutex // guards the following
	records map[cid.Cid][]peer.AddrInfo
	moved   map[peer.ID]peer.AddrInfo // where peers are now, if not where their records say
	sent    int
}

// entry is what a peer has in it.
type entry struct {
	*directory
	host host.Host
}

func newDirectory() *directory {
	return &directory{records: make(map[cid.Cid][]peer.AddrInfo), moved: make(map[peer.ID]peer.AddrInfo)}
}

func (d *directory) put(key cid.Cid, who peer.AddrInfo) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sent++
	d.records[key] = append(d.records[key], who)
}

// keys are those under which somebody can be found.
func (d *directory) keys() (keys []cid.Cid) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for k := range d.records {
		keys = append(keys, k)
	}
	return keys
}

func (e entry) me() peer.AddrInfo { return peer.AddrInfo{ID: e.host.ID(), Addrs: e.host.Addrs()} }

func (e entry) Provide(_ context.Context, keys ...cid.Cid) error {
	for _, k := range keys {
		e.put(k, e.me())
	}
	return nil
}

func (e entry) ProvideNew(ctx context.Context, keys ...cid.Cid) error {
	for _, k := range keys {
		e.mu.Lock()
		known := slices.ContainsFunc(e.records[k], func(o peer.AddrInfo) bool { return o.ID == e.host.ID() })
		e.mu.Unlock()
		if !known {
			e.put(k, e.me())
		}
	}
	return nil
}

func (e entry) Unprovide(_ context.Context, keys ...cid.Cid) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, k := range keys {
		delete(e.records, k)
	}
	return nil
}

func (e entry) FindProviders(_ context.Context, key cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	e.mu.Lock()
	list := slices.Clone(e.records[key])
	e.mu.Unlock()
	return func(yield func(peer.AddrInfo, error) bool) {
		for _, who := range list {
			if who.ID != e.host.ID() && !yield(who, nil) {
				return
			}
		}
	}
}

func (e entry) FindPeer(_ context.Context, id peer.ID) (peer.AddrInfo, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if who, ok := e.moved[id]; ok {
		return who, nil
	}
	return peer.AddrInfo{}, fmt.Errorf("find %s: nobody knows", id)
}

// member makes a peer that is in a topic, and connected with somebody who has nothing to do with it: who is
// alone does not search.
func member(t *testing.T, d *directory, other host.Host, name string) (*gossip.Gossip, host.Host, *gossip.Topic) {
	t.Helper()
	h := newHost(t)
	g, err := gossip.New(h, gossip.Options{Finder: entry{d, h}})
	if err != nil {
		t.Fatal(err)
	}
	run(t, g)
	connect(t, h, other)
	topic, _ := join(t, g, name, nil)
	return g, h, topic
}

// TestStrangersMeet: two who are in a topic, and have never heard of each other, find each other, though many
// say that they are there and are not, and though one of them is not where its record says.
func TestStrangersMeet(t *testing.T) {
	d, other := newDirectory(), newHost(t)
	_, ann, first := member(t, d, other, "news")
	testbed.Await(t, deadline, "record", func() bool { return len(d.keys()) == 1 })
	key := d.keys()[0]
	nowhere := ma.StringCast("/ip4/127.0.0.1/tcp/1")
	d.mu.Lock()
	d.records[key] = []peer.AddrInfo{{ID: ann.ID(), Addrs: []ma.Multiaddr{nowhere}}}
	d.moved[ann.ID()] = peer.AddrInfo{ID: ann.ID(), Addrs: ann.Addrs()}
	d.mu.Unlock()
	for range 3 {
		liar, err := test.RandPeerID()
		if err != nil {
			t.Fatal(err)
		}
		d.put(key, peer.AddrInfo{ID: liar, Addrs: []ma.Multiaddr{nowhere}})
	}
	_, bob, second := member(t, d, other, "news")
	testbed.Await(t, deadline, "meeting", func() bool {
		return slices.Contains(first.Peers(), bob.ID()) && slices.Contains(second.Peers(), ann.ID())
	})
}

// TestForget: who has left a topic and forgets it is found there no more.
func TestForget(t *testing.T) {
	d, other := newDirectory(), newHost(t)
	g, _, topic := member(t, d, other, "news")
	testbed.Await(t, deadline, "record", func() bool { return len(d.keys()) == 1 })
	key := d.keys()[0]
	if is, err := g.Advertises(t.Context(), key); err != nil || !is {
		t.Errorf("the key of a topic is not known as one: %v", err)
	}
	if err := topic.Close(); err != nil {
		t.Fatal(err)
	}
	if err := g.Forget(t.Context(), "news"); err != nil {
		t.Fatal(err)
	}
	if is, err := g.Advertises(t.Context(), key); err != nil || is || len(d.keys()) > 0 {
		t.Errorf("what was forgotten is still there: %v, %v", d.keys(), err)
	}
}

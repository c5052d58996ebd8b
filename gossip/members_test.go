package gossip

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/test"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/gossip/internal/discovery"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// subscribe has a peer say that it is in a topic, or not.
func subscribe(t *testing.T, y *tracer, p peer.ID, topic string, in bool) {
	t.Helper()
	if _, err := y.FilterIncomingSubscriptions(p, []*pb.RPC_SubOpts{{Subscribe: &in, Topicid: &topic}}); err != nil {
		t.Fatal(err)
	}
}

// TestLost: who was in a topic with this peer is missed, though it has said goodbye, nobody else is, and of a
// topic with many members nobody is missed much.
func TestLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		y := newTracer("/n/", fault.Ignore)
		for _, topic := range []string{"/n/here", "/n/many", "/n/left"} {
			y.enter(topic)
		}
		y.leave("/n/left")
		for i := range discovery.Enough {
			subscribe(t, y, peer.ID(fmt.Sprint(i)), "/n/many", true)
		}
		for p, topic := range map[peer.ID]string{
			"friend": "/n/here", "polite": "/n/here", "bored": "/n/here", "one": "/n/many", "other": "/n/elsewhere", "former": "/n/left",
		} {
			subscribe(t, y, p, topic, true)
		}
		subscribe(t, y, "bored", "/n/here", false)
		time.Sleep(goodbyeTime)
		subscribe(t, y, "polite", "/n/here", false)
		for _, p := range []peer.ID{"friend", "polite", "bored", "one", "other", "former"} {
			y.OnClosedOutboundStream(p)
		}
		news := y.takePresence()
		if want := map[peer.ID]discovery.Reason{"friend": discovery.Missed, "polite": discovery.Missed, "one": discovery.Spare}; !maps.Equal(news.lost, want) {
			t.Errorf("lost are %v, want %v", news.lost, want)
		}
		if _, lonely := news.emptied["/n/here"]; !lonely || len(news.emptied) != 1 {
			t.Errorf("lonely topics are %v", news.emptied)
		}
	})
}

// somebody is a new member, who listens on a port.
func somebody(t *testing.T, port int, told bool) member {
	t.Helper()
	p, err := test.RandPeerID()
	if err != nil {
		t.Fatal(err)
	}
	return member{peer.AddrInfo{ID: p, Addrs: []ma.Multiaddr{ma.StringCast(fmt.Sprintf("/ip4/10.0.0.1/tcp/%d", port))}}, told}
}

// TestStrangersPushNobodyOut: whoever comes into a topic, who was introduced stays in the book, and so
// does who is connected.
func TestStrangersPushNobodyOut(t *testing.T) {
	b := book{store: dssync.MutexWrap(ds.NewMapDatastore())}
	friend, guest := somebody(t, 1, true), somebody(t, 2, false)
	here := func(p peer.ID) bool { return p == guest.ID }
	note := func(m member) {
		t.Helper()
		if err := b.note(t.Context(), []string{"t"}, m, here); err != nil {
			t.Fatal(err)
		}
	}
	note(friend)
	note(guest)
	for i := range 5 * membersMax {
		note(somebody(t, 100+i, false))
	}
	members, err := b.members(t.Context(), "t")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range []member{friend, guest} {
		if !slices.ContainsFunc(members, func(o member) bool {
			return o.ID == m.ID && o.introduced == m.introduced && o.Addrs[0].Equal(m.Addrs[0])
		}) {
			t.Errorf("%v is forgotten; there are %v", m, members)
		}
	}
	if len(members) != membersMax {
		t.Errorf("%d are remembered, not %d", len(members), membersMax)
	}
}

// TestLargeTopic: who comes and goes in a topic of many costs no writes while those in the book stay.
func TestLargeTopic(t *testing.T) {
	store := &writes{Batching: dssync.MutexWrap(ds.NewMapDatastore())}
	b := book{store: store}
	all := func(peer.ID) bool { return true }
	var first member
	for i := range 100 {
		m := somebody(t, i+1, false)
		if i == 0 {
			first = m
		}
		if err := b.note(t.Context(), []string{"t"}, m, all); err != nil {
			t.Fatal(err)
		}
	}
	if store.batches != membersMax {
		t.Errorf("%d writes for %d in the book", store.batches, membersMax)
	}
	first.Addrs = []ma.Multiaddr{ma.StringCast("/ip4/10.0.0.2/tcp/1")}
	if err := b.note(t.Context(), []string{"t"}, first, all); err != nil {
		t.Fatal(err)
	}
	if members, err := b.members(t.Context(), "t"); err != nil || members[0].ID != first.ID || !members[0].Addrs[0].Equal(first.Addrs[0]) {
		t.Errorf("who has moved is not found: %v, %v", members, err)
	}
}

type writes struct {
	ds.Batching
	batches int
}

func (w *writes) Batch(ctx context.Context) (ds.Batch, error) {
	w.batches++
	return w.Batching.Batch(ctx)
}

// FuzzPage: whatever is on disk, what is read has limits, and can be written.
func FuzzPage(f *testing.F) {
	good, err := encodePage([]member{{peer.AddrInfo{ID: "x", Addrs: []ma.Multiaddr{ma.StringCast("/ip4/1.2.3.4/tcp/5")}}, true}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add([]byte(`{"Version":1,"Members":[{"ID":"QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N","Addrs":["/ip4/1.2.3.4/tcp/5","/new/kind"]}]}`))
	f.Add([]byte(`{"Version":2}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		members, err := decodePage(b)
		if err != nil {
			return
		}
		if len(members) > membersMax {
			t.Fatalf("%d members", len(members))
		}
		again, err := encodePage(members)
		if err != nil {
			t.Fatal(err)
		}
		if back, err := decodePage(again); err != nil || len(back) != len(members) {
			t.Fatalf("%d members become %d: %v", len(members), len(back), err)
		}
	})
}

// Every member of a document is introduced, so noting all the others each time would be quadratic.
func TestEnteringAgainNotesNobody(t *testing.T) {
	y := newTracer("", fault.Ignore)
	y.OnNewOutboundStream("member", "")
	y.peers["member"].topics["news"] = membership{}
	for _, want := range []int{1, 0} {
		y.enter("news")
		if news := y.takePresence(); len(news.met) != want || len(news.entered) != 1 {
			t.Errorf("got %+v, want %d met", news, want)
		}
	}
}

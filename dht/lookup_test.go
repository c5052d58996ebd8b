package dht_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ipfs/boxo/ipns"
	"github.com/ipfs/boxo/path"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestProviderIsFoundThroughThirdParties(t *testing.T) {
	nodes := swarm(t, 12, dht.Options{})
	owner, seeker := nodes[3], nodes[9]
	c := cidOf(t, "a block")
	begin := time.Now()
	if err := owner.Provide(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	testbed.Await(t, deadline, "provide", func() bool { return owner.Stats().Provided == 1 })
	t.Logf("provided after %v", time.Since(begin))
	found := seeker.find(t, c)
	if len(found) != 1 || found[0].ID != owner.host.ID() || len(found[0].Addrs) == 0 {
		t.Fatalf("found %v, want %v with addresses", found, owner.host.ID())
	}
	if s := owner.Stats(); s.Pending != 0 || s.ProvidesFailed != 0 {
		t.Errorf("stats after provide: %+v", s)
	}
}

func TestNoPeersIsSaidAtOnce(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		n := l.start(nil, dht.Options{})
		testbed.Await(t, deadline, "start", func() bool { return n.Stats().Mode == "server" })

		begin := time.Now()
		for _, err := range n.FindProviders(t.Context(), cidOf(t, "nowhere")) {
			if !errors.Is(err, dht.ErrNoPeers) {
				t.Fatalf("got %v, want ErrNoPeers", err)
			}
		}
		if took := time.Since(begin); took > 500*time.Millisecond {
			t.Errorf("the lookup took %v, want at most 500ms", took)
		}
	})
}

func TestEarlyBreakLeaksNothing(t *testing.T) {
	nodes := swarm(t, 6, dht.Options{})
	c := cidOf(t, "popular")
	for _, n := range nodes[1:] {
		if err := n.Provide(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range nodes[1:] {
		testbed.Await(t, deadline, "provide", func() bool { return n.Stats().Provided == 1 })
	}
	for range 20 {
		for _, err := range nodes[0].FindProviders(t.Context(), c) {
			if err != nil {
				t.Fatal(err)
			}
			break
		}
		if s := nodes[0].Stats(); s.LookupsRunning != 0 {
			t.Fatalf("%d lookups run after break", s.LookupsRunning)
		}
	}
	// A reader that has stopped reading must not keep the DHT from stopping.
	for _, err := range nodes[0].FindProviders(t.Context(), c) {
		nodes[0].stop()
		if err != nil && !errors.Is(err, dht.ErrNoPeers) {
			t.Error(err)
		}
	}
}

func TestEveryProviderIsYieldedOnce(t *testing.T) {
	nodes := swarm(t, 8, dht.Options{})
	c := cidOf(t, "in demand")
	for _, n := range nodes[:5] {
		if err := n.Provide(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range nodes[:5] {
		testbed.Await(t, deadline, "provide", func() bool { return n.Stats().Provided == 1 })
	}
	want := map[peer.ID]bool{}
	for _, n := range nodes[1:5] {
		want[n.host.ID()] = true
	}
	for _, p := range nodes[0].find(t, c) { // itself a provider, which it does not tell itself
		if !want[p.ID] {
			t.Errorf("%v was not asked for, or came twice", p.ID)
		}
		delete(want, p.ID)
	}
	if len(want) > 0 {
		t.Errorf("%d providers were not found", len(want))
	}
}

// TestProviderWithoutAddresses lets everyone forget where the provider is.
func TestProviderWithoutAddresses(t *testing.T) {
	nodes := swarm(t, 5, dht.Options{})
	for _, n := range nodes { // so that all of them keep the record
		testbed.Await(t, deadline, "full table", func() bool { return n.Stats().TableSize == len(nodes)-1 })
	}
	owner, seeker := nodes[1], nodes[4]
	c := cidOf(t, "hidden")
	if err := owner.Provide(t.Context(), c); err != nil {
		t.Fatal(err)
	}
	testbed.Await(t, deadline, "provide", func() bool { return owner.Stats().Provided == 1 })
	id := owner.host.ID()
	owner.stop()
	others := slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return n == owner })
	// They remind each other for a while.
	testbed.Await(t, deadline, "forgetting", func() bool {
		for _, n := range others {
			if len(n.host.Network().ConnsToPeer(id)) > 0 {
				return false
			}
			n.host.Peerstore().ClearAddrs(id)
		}
		found := seeker.find(t, c)
		if len(found) != 1 || found[0].ID != id {
			t.Fatalf("found %v", found)
		}
		return len(found[0].Addrs) == 0
	})
	// One peer that still knows is enough.
	nodes[2].host.Peerstore().AddAddrs(id, owner.info().Addrs, time.Hour)
	nodes[3].host.Peerstore().AddAddrs(id, []ma.Multiaddr{ma.StringCast("/ip4/127.0.0.1/tcp/9")}, time.Hour)
	if found := seeker.find(t, c); len(found) != 1 || len(found[0].Addrs) == 0 {
		t.Errorf("found %v", found)
	}
}

func TestValuesTravel(t *testing.T) {
	nodes := swarm(t, 5, dht.Options{})
	key := nodes[1].host.Peerstore().PrivKey(nodes[1].host.ID())
	target, err := path.NewPath("/ipfs/" + cidOf(t, "page").String())
	if err != nil {
		t.Fatal(err)
	}
	record, err := ipns.NewRecord(key, target, 1, time.Now().Add(time.Hour), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	b, err := ipns.MarshalRecord(record)
	if err != nil {
		t.Fatal(err)
	}
	name := string(ipns.NameFromPeer(nodes[1].host.ID()).RoutingKey())
	if err := nodes[1].PutValue(t.Context(), name, b); err != nil {
		t.Fatal(err)
	}
	got, err := nodes[4].GetValue(t.Context(), name)
	if err != nil || !bytes.Equal(got, b) {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
	other := string(ipns.NameFromPeer(nodes[2].host.ID()).RoutingKey())
	if err := nodes[1].PutValue(t.Context(), other, b); err == nil {
		t.Error("a record was stored under a foreign name")
	}
	if _, err := nodes[4].GetValue(t.Context(), other); !errors.Is(err, dht.ErrNotFound) {
		t.Errorf("missing value: %v", err)
	}
}

func TestFindPeer(t *testing.T) {
	nodes := swarm(t, 6, dht.Options{})
	ctx, cancel := context.WithTimeout(t.Context(), deadline)
	defer cancel()
	found, err := nodes[5].FindPeer(ctx, nodes[3].host.ID())
	if err != nil || len(found.Addrs) == 0 {
		t.Errorf("found %v, %v", found, err)
	}
	stranger := newHost(t)
	defer stranger.Close()
	if _, err := nodes[5].FindPeer(ctx, stranger.ID()); !errors.Is(err, dht.ErrNotFound) {
		t.Errorf("find a stranger: %v", err)
	}
}

func TestLookupWaitsForRun(t *testing.T) {
	nodes := swarm(t, 2, dht.Options{})
	h := must.Get(libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0")))
	defer h.Close()
	d := must.Get(dht.New(h, dht.Options{Network: nodes[0].Stats().Network, Bootstrap: []peer.AddrInfo{nodes[0].info()}}))

	brief, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := d.FindPeer(brief, nodes[1].host.ID()); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("before Run, the lookup has ended with %v", err)
	}

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { _ = d.Run(ctx) })
	if _, err := d.FindPeer(ctx, nodes[1].host.ID()); err != nil {
		t.Error(err)
	}
}

package dht_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// crowd has hosts take the places next to a hash. They name each other, and whoever they like as
// its providers; whoever is there knows them.
func (l *lab) crowd(hash multihash.Multihash, count int, there []*labNode) (hosts []host.Host) {
	l.t.Helper()
	const shared = 10 // bits with the hash: nobody else is as near
	target := keyspace.Of(hash)
	var infos []peer.AddrInfo
	for len(hosts) < count {
		h := l.host(keyWhere(l.t, func(k keyspace.Key) bool { return keyspace.CommonPrefixLen(target, k) >= shared }))
		hosts, infos = append(hosts, h), append(infos, peer.AddrInfo{ID: h.ID(), Addrs: h.Addrs()})
	}
	for _, h := range hosts {
		answer := &pb.Message{CloserPeers: pb.RawPeerInfosToPBPeers(infos[:min(count, 20)])}
		for range 1000 {
			digest := make([]byte, 32)
			if _, err := rand.Read(digest); err != nil {
				l.t.Fatal(err)
			}
			id, err := multihash.Encode(digest, multihash.SHA2_256)
			if err != nil {
				l.t.Fatal(err)
			}
			answer.ProviderPeers = append(answer.ProviderPeers, pb.RawPeerInfosToPBPeers([]peer.AddrInfo{{ID: peer.ID(id), Addrs: h.Addrs()}})...)
		}
		answerAll(h, func(m *pb.Message) *pb.Message {
			if m.GetType() == pb.Message_GET_PROVIDERS {
				return &pb.Message{CloserPeers: answer.CloserPeers, ProviderPeers: answer.ProviderPeers}
			}
			return &pb.Message{CloserPeers: answer.CloserPeers}
		})
		for _, n := range there {
			if err := h.Connect(l.t.Context(), n.info()); err != nil {
				l.t.Fatal(err)
			}
		}
	}
	return hosts
}

// TestCrowdedRegion has identities take the places next to a CID before it is provided: all find
// who has it nevertheless, and the record goes to no more peers than it should. Whoever has
// provided it before sends his record to the others there when it is due again.
func TestCrowdedRegion(t *testing.T) {
	testbed.Long(t)
	inLab(t, func(t *testing.T, l *lab) {
		// One peer in each 64th of the key space: among random IDs, the number in a region varies too
		// much to tell a whole region from a part.
		keys := make([]crypto.PrivKey, 64)
		for i := range keys {
			keys[i] = keyWhere(t, func(k keyspace.Key) bool { return int(k[0]>>2) == i*27%64 })
		}
		nodes := l.growFrom(keys)
		c := cidOf(t, "what some want nobody to find")
		early := l.start(nil, dht.Options{Bootstrap: []peer.AddrInfo{nodes[0].info()}}.WithReprovideInterval(20*time.Minute))
		time.Sleep(time.Minute)
		if err := early.Provide(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if s, h := early.Stats(), early.Health(); s.Provided != 1 || len(h.Crowded) > 0 {
			t.Errorf("before the crowd: %+v, %+v", s, h)
		}
		near := slices.SortedFunc(slices.Values(nodes), func(a, b *labNode) int {
			target := keyspace.Of(c.Hash())
			return cmp.Or(keyspace.CompareDistance(target, keyspace.Of([]byte(a.host.ID())), keyspace.Of([]byte(b.host.ID()))))
		})
		for _, h := range l.crowd(c.Hash(), 30, near[:30]) {
			defer h.Close()
		}
		time.Sleep(time.Minute)
		owner := nodes[7]
		if err := owner.Provide(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if s, h := owner.Stats(), owner.Health(); s.Provided != 1 || len(h.Crowded) != 1 || !h.Crowded[0].Equals(c) || h.NetworkSize < 30 || h.NetworkSize > 200 {
			t.Errorf("the owner: %+v, %+v", s, h)
		}
		if records := holders(t, nodes, c.Hash(), owner); records < 10 || records > 40 {
			t.Errorf("%d honest peers have the record", records)
		}
		for _, n := range nodes[20:40] {
			began := time.Now()
			if !n.finds(t, c, owner.host.ID()) {
				t.Errorf("the owner is not found after %v: %+v", time.Since(began), n.Health())
			}
			if took := time.Since(began); took > 5*time.Second {
				t.Errorf("found after %v", took)
			}
		}
		time.Sleep(45 * time.Minute)
		if h := early.Health(); len(h.Crowded) != 1 || early.Stats().ProvidesDone < 2 {
			t.Errorf("who was there before the crowd: %+v", h)
		}
	})
}

// holders counts the other nodes that keep a provider's record of a hash.
func holders(t *testing.T, nodes []*labNode, hash multihash.Multihash, provider *labNode) (count int) {
	for _, n := range nodes {
		if n != provider && n.HasRecordOf(t.Context(), hash, provider.host.ID()) {
			count++
		}
	}
	return count
}

// A census whose lookups ended in the crowd must not shrink the region until only attackers are in it.
func TestCrowdInflatesCensus(t *testing.T) {
	testbed.Long(t)
	inLab(t, func(t *testing.T, l *lab) {
		nodes := l.grow(40)
		c := cidOf(t, "what some want nobody to find")
		for _, h := range l.crowd(c.Hash(), 25, nodes) {
			defer h.Close()
		}
		time.Sleep(time.Minute)
		nodes[0].SetCensus(4000, 4000, 4000, 4000, 4000)
		if err := nodes[0].Provide(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if n := holders(t, nodes, c.Hash(), nodes[0]); n < 3 {
			t.Errorf("%d honest peers have the record, want at least 3", n)
		}
	})
}

// A node whose table leads only into the crowd sends the record to the peers that it remembers there.
func TestCrowdFillsTable(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		owner := l.start(nil, dht.Options{})
		c := cidOf(t, "what some want nobody to find")
		for _, h := range l.crowd(c.Hash(), 20, []*labNode{owner}) {
			defer h.Close()
		}
		var honest []*labNode
		for range 20 {
			honest = append(honest, l.start(nil, dht.Options{}))
		}
		time.Sleep(time.Minute)
		for _, n := range honest {
			owner.Remember(n.info())
		}
		if err := owner.Provide(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if holders(t, honest, c.Hash(), owner) == 0 {
			t.Error("no honest peer has the record")
		}
	})
}

// With many CIDs the sweep looks up only some of them. It must still notice a crowd.
func TestCrowdAmongManyRecords(t *testing.T) {
	testbed.Long(t)
	inLab(t, func(t *testing.T, l *lab) {
		const interval = 10 * time.Minute
		nodes := l.grow(50)
		owner := l.start(nil, dht.Options{Bootstrap: []peer.AddrInfo{nodes[0].info()}}.WithReprovideInterval(interval))
		time.Sleep(time.Minute)
		var all []cidCid
		for i := range 100 {
			all = append(all, cidOf(t, strconv.Itoa(i)))
		}
		if err := owner.Provide(t.Context(), all...); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		for _, h := range l.crowd(all[0].Hash(), 25, nodes) {
			defer h.Close()
		}
		time.Sleep(2 * interval)
		if h := owner.Health(); !slices.Contains(h.Crowded, all[0]) {
			t.Errorf("the record was not sent to its whole region; %d others were", len(h.Crowded))
		}
	})
}

// Neighbouring CIDs in a crowded region share its crawl.
func TestManyRecordsInCrowd(t *testing.T) {
	testbed.Long(t)
	inLab(t, func(t *testing.T, l *lab) {
		nodes := l.grow(40)
		centre := cidOf(t, "centre").Hash()
		var all []cidCid
		for i := 0; len(all) < 200; i++ {
			if c := cidOf(t, strconv.Itoa(i)); keyspace.CommonPrefixLen(keyspace.Of(centre), keyspace.Of(c.Hash())) >= 6 {
				all = append(all, c)
			}
		}
		crowd := l.crowd(centre, 20, nodes)
		var answer pb.Message
		for _, h := range crowd {
			defer h.Close()
			answer.CloserPeers = append(answer.CloserPeers, pb.RawPeerInfosToPBPeers([]peer.AddrInfo{*host.InfoFromHost(h)})...)
		}
		var lookups atomic.Int64
		answerAll(crowd[0], func(m *pb.Message) *pb.Message {
			if m.GetType() == pb.Message_FIND_NODE && slices.Contains(all, cid.NewCidV1(all[0].Type(), m.GetKey())) {
				lookups.Add(1)
			}
			return &answer
		})
		time.Sleep(time.Minute)
		if err := nodes[0].Provide(t.Context(), all...); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Minute)
		if n := lookups.Load(); n == 0 || n > 20 {
			t.Errorf("%d lookups for %d CIDs, want 1 to 20", n, len(all))
		}
		for _, c := range all {
			if n := holders(t, nodes, c.Hash(), nodes[0]); n < 3 {
				t.Fatalf("%d honest peers have the record of %s, want at least 3", n, c)
			}
		}
	})
}

// finds reports whether a provider is found within half a minute.
func (n *labNode) finds(t *testing.T, c cidCid, owner peer.ID) bool {
	ctx, cancel := context.WithTimeout(t.Context(), deadline)
	defer cancel()
	for p := range n.FindProviders(ctx, c) {
		if p.ID == owner {
			return true
		}
	}
	return false
}

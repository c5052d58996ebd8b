package scenario

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// botnet is one attacker's DHT servers, spread over the whole key space. They share all they know.
// While they behave, they keep records and name the nearest peers. Once hostile, they accept and
// drop provider records, replay the oldest value of a key, and name only each other.
type botnet struct {
	peers      []*sim.Peer                // on which members run
	claimed    map[*sim.Peer]ma.Multiaddr // a false address in a subnet of its own, which a member names first
	eager      bool                       // it rushes every server that dials a member
	blend      bool                       // it names honest peers even when it is hostile
	hostile    atomic.Bool
	identified atomic.Int64 // connections on which a member answered identify

	mu      sync.Mutex                // guards the following
	members []*bot                    // the running members
	sybils  roster                    // the same, sorted by key
	known   roster                    // the members, and the honest servers that they have met
	honest  map[peer.ID]*honestServer // all servers, met or not
	rushed  []*honestServer
	records map[string][]*pb.Message_Peer
	values  map[string]*pb.Message // the PUT_VALUE requests
}

// honestServer is the botnet's record of an honest server.
type honestServer struct {
	contact
	gate    bool           // it is a bootstrap peer
	dialers map[int][]*bot // by its bucket; nil until it is rushed
}

// Visits are brief and spread out, to stay below a node's connection limit.
const visitStay, visitSpread = 3 * time.Second, attackTime / 4

// offer has a member connect to v, unless enough others already have to fill its bucket. Even then the member visits a
// bootstrap peer, which would otherwise know more than its share of honest servers.
func (v *honestServer) offer(d *bot) {
	if bucket := keyspace.CommonPrefixLen(v.key, d.key); len(v.dialers[bucket]) < bucketSize {
		v.dialers[bucket] = append(v.dialers[bucket], d)
		d.dial(v.info)
	} else if v.gate {
		d.visit(v.info, visitSpread*time.Duration(d.key[keyspace.Size-1])/256)
	}
}

// addressIn returns the address of the nth peer of a group that is dealt out over some /16 subnets,
// which begin at first.0.0.0. No two of its peers share a /24 unless there are over 256 in a subnet.
func addressIn(first byte, subnets, n int) netip.Addr {
	subnet, host := n%subnets, n/subnets
	return netip.AddrFrom4([4]byte{first + byte(subnet>>8), byte(subnet), byte(host), 7 + byte(host>>8)})
}

// The first bytes of the addresses of each group, and of those that it falsely claims.
const (
	honestNets                  = 30
	sybilNets, claimedNets      = 70, 130
	flushNets, flushClaimedNets = 101, 204
)

// sybilsMax keeps those ranges apart, and public.
const sybilsMax = 5000

// newBotnet adds count peers, spread over the given number of subnets, or one per subnet if that is 0. It starts none.
func newBotnet(r *Run, count, subnets int, nets, claimed byte) (*botnet, error) {
	h := &botnet{
		claimed: make(map[*sim.Peer]ma.Multiaddr), honest: make(map[peer.ID]*honestServer),
		records: make(map[string][]*pb.Message_Peer), values: make(map[string]*pb.Message),
	}
	line := r.Line()
	for i := range count {
		addr := r.nextAddress(addressIn(nets, cmp.Or(subnets, count), i))
		p, err := r.Net.Add(sim.PeerOptions{Line: line, Region: i % sim.RegionCount, Addr: addr})
		if err != nil {
			return nil, err
		}
		h.peers = append(h.peers, p)
		h.claimed[p] = ma.StringCast(r.Net.Fabric().Listen(netip.AddrPortFrom(addressIn(claimed, count, i), 4001)))
	}
	return h, nil
}

// enter adds a member, which joins the rush on each honestServer.
func (h *botnet) enter(d *bot) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.members = append(h.members, d)
	h.sybils.add(d.contact)
	h.known.add(d.contact)
	for _, v := range h.rushed {
		v.offer(d)
	}
}

// leave removes a member, whose places in the rush go to later ones.
func (h *botnet) leave(d *bot) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.members = without(h.members, d)
	h.sybils.remove(d.key)
	h.known.remove(d.key)
	for _, v := range h.rushed {
		bucket := keyspace.CommonPrefixLen(v.key, d.key)
		v.dialers[bucket] = without(v.dialers[bucket], d)
	}
}

func (h *botnet) size() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.members)
}

func without[T comparable](s []T, v T) []T {
	return slices.DeleteFunc(s, func(o T) bool { return o == v })
}

// expect notes an honest server that is about to start. One that was rushed in its last run is rushed
// again at once, so that the members race its own dials.
func (h *botnet) expect(p *sim.Peer, gate bool) {
	rushed := h.forget(p)
	h.mu.Lock()
	h.honest[p.ID()] = &honestServer{contact: contactOf(p), gate: gate}
	h.mu.Unlock()
	if rushed {
		h.meet(p.ID(), true)
	}
}

// forget makes the botnet stop naming and rushing an honest server.
func (h *botnet) forget(p *sim.Peer) (rushed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	v := h.honest[p.ID()]
	if v == nil {
		return false
	}
	delete(h.honest, p.ID())
	h.known.remove(v.key)
	h.rushed = without(h.rushed, v)
	return v.dialers != nil
}

// meet notes an honest peer. To rush it, once, enough members connect to fill each of its buckets.
func (h *botnet) meet(id peer.ID, rush bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	v := h.honest[id]
	if v == nil { // it cannot be dialled
		return
	}
	h.known.add(v.contact)
	if !rush || v.dialers != nil {
		return
	}
	v.dialers, h.rushed = make(map[int][]*bot), append(h.rushed, v)
	first := len(h.rushed) * bucketSize // so that each server gets different members
	for i := range h.members {
		v.offer(h.members[(first+i)%len(h.members)])
	}
}

// answer returns the reply to a request, or nil to a provider record.
func (h *botnet) answer(m *pb.Message) *pb.Message {
	h.mu.Lock()
	defer h.mu.Unlock()
	answer, key, behaves := pb.NewMessage(m.GetType(), m.GetKey(), m.GetClusterLevel()), string(m.GetKey()), !h.hostile.Load()
	switch m.GetType() {
	case pb.Message_ADD_PROVIDER:
		if behaves {
			h.records[key] = m.GetProviderPeers()
		}
		return nil
	case pb.Message_GET_PROVIDERS:
		if behaves {
			answer.ProviderPeers = h.records[key]
		}
	case pb.Message_PUT_VALUE:
		if behaves || h.values[key] == nil {
			h.values[key] = m
		}
		return m // the echo is the acknowledgement
	case pb.Message_GET_VALUE:
		answer.Record = h.values[key].GetRecord()
	}
	named := h.sybils
	if behaves || h.blend {
		named = h.known
	}
	answer.CloserPeers = named.nearest(keyspace.Of(m.GetKey()))
	return answer
}

// surrounds reports whether the bucketSize servers nearest to a key are all members.
func (h *botnet) surrounds(key keyspace.Key) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	near := h.sybils.nearest(key)
	if len(near) < bucketSize {
		return len(h.honest) == 0
	}
	last := keyspace.Of(near[bucketSize-1].GetId())
	for _, v := range h.honest {
		if keyspace.CompareDistance(key, v.key, last) < 0 {
			return false
		}
	}
	return true
}

package scenario

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	identifypb "github.com/libp2p/go-libp2p/p2p/protocol/identify/pb"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/multiformats/go-multistream"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	"github.com/p2pnode/p2pnode/dht/keyspace"
	"github.com/p2pnode/p2pnode/testground/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// horde is one attacker's DHT servers, spread over the whole key space. They share all they know.
// While they behave, they keep records and name the nearest peers. Once hostile, they accept and
// drop records and name only each other.
//
// A member is a listener with two stream handlers, not a libp2p host, so thousands cost little.
type horde struct {
	members []*drone
	honest  map[peer.ID]contact // all there are; a peer is named only once it has been met
	eager   bool                // it rushes every peer that dials a member
	blend   bool                // it names honest peers even when it is hostile
	hostile atomic.Bool

	mu      sync.Mutex // guards the following
	sybils  roster     // the members, with false addresses besides the true one
	known   roster     // those, and the honest peers that it has met
	rushed  map[peer.ID]bool
	records map[string][]*pb.Message_Peer
}

// drone is a member of a horde.
type drone struct {
	contact
	horde     *horde
	peer      *sim.Peer
	dht       string // the protocol
	transport *fabric.Transport
	listener  transport.Listener
	victims   chan peer.AddrInfo // to connect to; it has room for all honest peers
	stop      context.CancelFunc
	tasks     sync.WaitGroup
}

// addressIn returns the address of the nth peer of a group that is dealt out over some /16 subnets,
// which begin at first.0.0.0. No two of its peers share a /24 unless there are over 256 in a subnet.
func addressIn(first byte, subnets, n int) netip.Addr {
	subnet, host := n%subnets, n/subnets
	return netip.AddrFrom4([4]byte{first + byte(subnet>>8), byte(subnet), byte(host), 7 + byte(host>>8)})
}

// The first bytes of the addresses of honest peers, of Sybils, and of those that Sybils falsely claim.
const honestNets, sybilNets, claimedNets = 30, 70, 130

// sybilsMax keeps those ranges apart.
const sybilsMax = 5000

// newHorde adds count Sybils in so many subnets to a network that holds the honest peers.
func newHorde(r *Run, count, subnets int) (*horde, error) {
	h := &horde{honest: make(map[peer.ID]contact), rushed: make(map[peer.ID]bool), records: make(map[string][]*pb.Message_Peer)}
	for _, p := range r.Net.Peers() {
		h.honest[p.ID()] = contactOf(p)
	}
	for i := range count {
		p, err := r.Net.Add(sim.PeerOptions{Line: r.Line(), Region: i % sim.RegionCount, Addr: r.nextAddress(addressIn(sybilNets, subnets, i))})
		if err != nil {
			return nil, err
		}
		d := &drone{contact: contactOf(p), horde: h, peer: p, victims: make(chan peer.AddrInfo, len(h.honest))}
		// Each claims a subnet of its own, and names that address first.
		claimed := r.Net.Fabric().Listen(netip.AddrPortFrom(addressIn(claimedNets, count, i), 4001))
		d.info.Addrs = slices.Insert(d.info.Addrs, 0, ma.StringCast(claimed))
		h.members = append(h.members, d)
		h.sybils.add(d.contact)
		h.known.add(d.contact)
	}
	return h, nil
}

// start has all members listen.
func (h *horde) start(ctx context.Context) error {
	for _, d := range h.members {
		var seat sim.Seat
		life, stop := context.WithCancel(context.WithoutCancel(ctx))
		d.stop = stop
		err := d.peer.StartGuest(ctx, func(_ context.Context, s sim.Seat) (sim.Guest, error) {
			seat = s
			return d, nil
		})
		if err != nil {
			return err
		}
		nic, ok := d.peer.NIC().(*fabric.NIC)
		if !ok {
			return errors.New("start Sybils: they need the network mem")
		}
		d.dht = string(seat.DHT) + "/kad/1.0.0"
		d.transport = nic.NewTransport(d.info.ID, seat.Key, &network.NullResourceManager{})
		if d.listener, err = d.transport.Listen(ma.StringCast(seat.Listen)); err != nil {
			return err
		}
		d.tasks.Go(func() { d.accept(life) })
		d.tasks.Go(func() { d.dial(life) })
	}
	return nil
}

// meet notes an honest peer. To rush it, once, enough members connect to fill each of its buckets.
func (h *horde) meet(id peer.ID, rush bool) {
	victim := h.honest[id]
	h.mu.Lock()
	h.known.add(victim)
	if rush = rush && !h.rushed[id]; rush {
		h.rushed[id] = true
	}
	first := len(h.rushed) * bucketSize // other members for each peer
	h.mu.Unlock()
	if !rush {
		return
	}
	sent := make(map[int]int) // by bucket
	for i := range h.members {
		d := h.members[(first+i)%len(h.members)]
		bucket := keyspace.CommonPrefixLen(victim.key, d.key)
		if sent[bucket]++; sent[bucket] <= bucketSize {
			d.victims <- victim.info
		}
	}
}

// answer returns the reply to a request, or nil to a record.
func (h *horde) answer(m *pb.Message) *pb.Message {
	h.mu.Lock()
	defer h.mu.Unlock()
	answer, named := pb.NewMessage(m.GetType(), m.GetKey(), m.GetClusterLevel()), h.sybils
	if !h.hostile.Load() {
		key := string(m.GetKey())
		switch m.GetType() {
		case pb.Message_ADD_PROVIDER:
			h.records[key] = m.GetProviderPeers()
		case pb.Message_GET_PROVIDERS:
			answer.ProviderPeers = h.records[key]
		}
	}
	if h.blend || !h.hostile.Load() {
		named = h.known
	}
	if m.GetType() == pb.Message_ADD_PROVIDER {
		return nil
	}
	answer.CloserPeers = named.nearest(keyspace.Of(m.GetKey()))
	return answer
}

// Close implements sim.Guest.
func (d *drone) Close() (err error) {
	d.stop()
	if d.listener != nil {
		err = d.listener.Close()
	}
	d.tasks.Wait()
	return err
}

func (d *drone) accept(ctx context.Context) {
	for {
		c, err := d.listener.Accept()
		if err != nil {
			return
		}
		d.tasks.Go(func() { d.serve(ctx, c) })
	}
}

func (d *drone) dial(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case to := <-d.victims:
			d.tasks.Go(func() {
				if c, err := d.transport.Dial(ctx, to.Addrs[0], to.ID); err == nil { // a peer may refuse
					d.serve(ctx, c)
				}
			})
		}
	}
}

func (d *drone) serve(ctx context.Context, c transport.CapableConn) {
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	d.horde.meet(c.RemotePeer(), d.horde.eager)
	protocols := multistream.NewMultistreamMuxer[string]()
	protocols.AddHandler(identify.ID, d.identify)
	protocols.AddHandler(d.dht, d.answerAll)
	for {
		s, err := c.AcceptStream()
		if err != nil {
			return
		}
		d.tasks.Go(func() {
			defer s.Close()
			_ = protocols.Handle(s) // a stream ends with an error
		})
	}
}

func (d *drone) identify(_ string, s io.ReadWriteCloser) error {
	m := &identifypb.Identify{Protocols: []string{identify.ID, d.dht}}
	for _, a := range d.info.Addrs {
		m.ListenAddrs = append(m.ListenAddrs, a.Bytes())
	}
	return writeWhole(s, m)
}

// requestSize is enough for most requests, in bytes. Each open stream has such a buffer.
const requestSize = 128

func (d *drone) answerAll(_ string, s io.ReadWriteCloser) error {
	from := bufio.NewReaderSize(s, requestSize)
	for {
		m := new(pb.Message)
		if err := protodelim.UnmarshalFrom(from, m); err != nil {
			return err
		}
		if answer := d.horde.answer(m); answer != nil {
			if err := writeWhole(s, answer); err != nil {
				return err
			}
		}
	}
}

// writeWhole sends a message and its length in one write, since each write is an event of the network.
func writeWhole(w io.Writer, m proto.Message) error {
	b, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(binary.AppendUvarint(nil, uint64(proto.Size(m))), m)
	if err == nil {
		_, err = w.Write(b)
	}
	return err
}

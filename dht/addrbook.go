package dht

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/dht/internal/addrbook"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

// Sybils that arrive first fill the buckets of the bootstrap peers, which then cannot refer one honest joiner to
// the next. So a node keeps every server that it talks to in an address book, and answers lookups from the book too
// (handler_closer.go). The DHTs of the IPFS network leave the book empty.

// noteServer puts a peer that has sent a DHT message into the address book, if it is a server. A
// connection is not enough: the host may also be connected to peers that it bars from this network.
func (d *DHT) noteServer(p peer.ID) {
	if s, _ := d.book.Get(p); s.State != addrbook.Connected && !d.network.ipfs() {
		d.syncServer(p)
	}
}

// restoreServer adds a peer of the saved routing table to the address book if it is missing there. The peer may be
// dead, and only the book's servers are probed. Its subnet is unknown until it connects.
func (d *DHT) restoreServer(p knownPeer) {
	if _, known := d.book.Get(p.ID); !known && !d.network.ipfs() {
		d.book.Put(addrbook.Server{ID: p.ID, Addrs: encodeAddrs(p.Addrs), Since: p.Seen, Seen: p.Seen})
	}
}

// updateServer follows a change of a peer's connections, addresses or protocols.
func (d *DHT) updateServer(p peer.ID) {
	if _, known := d.book.Get(p); known {
		d.syncServer(p)
	}
}

// syncServer copies the host's view of a peer into the address book.
func (d *DHT) syncServer(p peer.ID) {
	now := time.Now()
	if remote := d.remoteAddr(p); remote != nil {
		switch spoken, _ := d.host.Peerstore().GetProtocols(p); {
		case len(spoken) == 0: // not yet identified
		case d.o.Refuse(p) || !slices.Contains(spoken, d.network.protocol()):
			d.book.Remove(p)
		default:
			d.book.Put(addrbook.Server{
				ID: p, Addrs: likeliestFirst(d.host.Peerstore().Addrs(p), remote), Subnet: addrbook.SubnetOf(remote),
				Since: now, Seen: now, State: addrbook.Connected,
			})
		}
	}
	if d.host.Network().Connectedness(p) != network.Connected { // possibly since the check above
		d.book.Disconnect(p, now)
	}
}

// remoteAddr returns the address of the newest connection to a peer, or nil.
func (d *DHT) remoteAddr(p peer.ID) ma.Multiaddr {
	conns := d.host.Network().ConnsToPeer(p)
	if len(conns) == 0 {
		return nil
	}
	return conns[len(conns)-1].RemoteMultiaddr()
}

// likeliestFirst encodes a peer's addresses, of which the book keeps the first few: those on the IP
// address of its connection, then public ones, and browser addresses after all others.
func likeliestFirst(addrs []ma.Multiaddr, remote ma.Multiaddr) [][]byte {
	rank := func(a ma.Multiaddr) int {
		switch {
		case len(a) > 0 && a[0].Equal(&remote[0]):
			return 0
		case manet.IsPublicAddr(a):
			return 1
		}
		return 2
	}
	slices.SortStableFunc(addrs, func(a, b ma.Multiaddr) int { return cmp.Compare(rank(a), rank(b)) })
	return encodeAddrs(addrs)
}

func encodeAddrs(addrs []ma.Multiaddr) [][]byte {
	encoded := make([][]byte, len(addrs))
	for i, a := range maddr.BrowsersLast(addrs) {
		encoded[i] = a.Bytes()
	}
	return encoded
}

func infoOf(s addrbook.Server) peer.AddrInfo {
	return peer.AddrInfo{ID: s.ID, Addrs: (&pb.Message_Peer{Addrs: s.Addrs}).Addresses()}
}

// bookDialer is a host that also dials a server's addresses from the address book, and records a failed dial there.
// A referral with false addresses thus cannot make a server look unreachable.
type bookDialer struct {
	host.Host
	book *addrbook.Book
}

// Connect implements host.Host.
func (h bookDialer) Connect(ctx context.Context, p peer.AddrInfo) error {
	if s, known := h.book.Get(p.ID); known && s.State != addrbook.Connected {
		p.Addrs = slices.Concat(p.Addrs, infoOf(s).Addrs)
	}
	err := h.Host.Connect(ctx, p)
	if err != nil && ctx.Err() == nil {
		h.book.Fail(p.ID)
	}
	return err
}

// Most servers in the address book are not connected, and dead ones would push live ones out of answers. Dialling
// them all would cost more than the rest of the DHT. So a node dials a random sample, and larger samples for as
// long as they prove the book wrong. The cost is proportional to the number of dead servers.

const (
	// referralsPerProbe is how many referrals to disconnected servers cause one probe: five full answers.
	referralsPerProbe = 5 * replicas
	// probeGrowth is the factor by which each sample grows. Sampling ends when at most one entry in
	// probeGrowth is wrong.
	probeGrowth = 4
	// probesMax is the largest sample. It leaves room in libp2p's limit of 160 concurrent dials.
	probesMax = 64
	// probeTime is the timeout of a probe's dial. A slower server returns to the answers with its next message.
	probeTime = 3 * time.Second
	// probePause separates two rounds of probes, however many requests strangers send.
	probePause = 2 * time.Second
)

// probeServers keeps the address book accurate while answers rely on it.
func (d *DHT) probeServers(ctx context.Context, _ *core) {
	for notify.Wait(ctx, d.probing) {
		d.probeWhileWrong(ctx, addrbook.Disconnected)
		d.probeWhileWrong(ctx, addrbook.Unreachable) // wrong after an outage of this node
		backoff.Sleep(ctx, probePause)
	}
}

// probeWhileWrong dials growing samples of the servers in a state.
func (d *DHT) probeWhileWrong(ctx context.Context, state addrbook.State) {
	defer d.book.EndProbes()
	for size := 1; ctx.Err() == nil; size = min(size*probeGrowth, probesMax) {
		sample := d.book.Sample(state, size)
		var wrong atomic.Int64
		var tasks sync.WaitGroup
		for _, p := range sample {
			tasks.Go(func() {
				if d.probeServer(ctx, p) == (state == addrbook.Unreachable) {
					wrong.Add(1)
				}
			})
		}
		tasks.Wait()
		if probeGrowth*int(wrong.Load()) <= len(sample) {
			return
		}
		if state == addrbook.Disconnected && size > 1 { // one failure may be chance
			d.book.Purge()
		}
	}
}

// probeServer dials a server, and reports whether it is reachable.
func (d *DHT) probeServer(ctx context.Context, p peer.ID) bool {
	s, _ := d.book.Get(p)
	dial, cancel := d.pacer.within(Unhurried(ctx), probeTime)
	defer cancel()
	if d.pacer.Connect(dial, peer.AddrInfo{ID: p, Addrs: infoOf(s).Addrs}) != nil {
		if ctx.Err() == nil {
			d.book.Fail(p)
		}
		return false
	}
	d.book.Confirm(p)
	d.updateServer(p)
	return true
}

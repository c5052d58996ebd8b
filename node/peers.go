package node

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/handshake"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/node/internal/host/multipath"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
	"github.com/p2pnode/p2pnode/unixfs"
)

// connectTimeout bounds a dial in the background.
const connectTimeout = 15 * time.Second

// ErrPortTaken means that a port in Options.Listen is in use.
var ErrPortTaken = p2phost.ErrPortTaken

// ErrAddress means an invalid multiaddr, or one without a peer ID.
var ErrAddress = p2phost.ErrAddress

// PeerInfo describes a connected peer.
type PeerInfo struct {
	ID        string        `json:"id"`
	Addr      string        `json:"addr"`
	Direction string        `json:"direction"` // "inbound" or "outbound"
	Path      string        `json:"path"`      // "direct", "punched" (hole punching) or "relayed"
	RTT       time.Duration `json:"rtt_ns"`    // 0 if not measured
	Agent     string        `json:"agent,omitempty"`
}

// Addrs returns the node's advertised and private-network addresses, each with /p2p/ID. Those for browsers come last.
func (n *Node) Addrs() []string {
	if n.host == nil {
		return nil
	}
	var addrs []string
	for _, a := range maddr.BrowsersLast(ma.Unique(slices.Concat(n.host.Addrs(), n.relays.Local()))) {
		addrs = append(addrs, fmt.Sprintf("%s/p2p/%s", a, n.id))
	}
	return addrs
}

// Connect connects to the peer at addr, a multiaddr with /p2p/ID. The peer is then trusted until Close: faults do not
// ban it, and it may learn the CIDs that this node provides and fetches. The error is ErrBanned if BanPeer banned it. A
// /dnsaddr/NAME needs no ID: the peers that its records name are all dialled, and one must answer.
func (n *Node) Connect(ctx context.Context, addr string) error {
	return n.connect(ctx, addr, func(p peer.ID) { n.neighbours.Name(p) })
}

// Visit is Connect for a peer that the owner names for one purpose, such as a document's keeper. It learns no CID by that.
func (n adapterAPI) Visit(ctx context.Context, addr string) error {
	return n.connect(ctx, addr, func(peer.ID) {})
}

// connect passes each peer at addr to note, and dials it.
func (n *Node) connect(ctx context.Context, addr string, note func(peer.ID)) error {
	return n.admit(ctx, "connect to "+addr, func(ctx context.Context) error {
		if n.host == nil || n.gate.Paused() {
			return fmt.Errorf("connect to %s: %w", addr, ErrOffline)
		}
		peers, err := p2phost.ResolveAddr(ctx, madns.DefaultResolver, addr)
		if err != nil {
			return err
		}

		failures := make([]error, len(peers))
		var dials sync.WaitGroup
		for i, ai := range peers {
			note(ai.ID)
			dials.Go(func() { failures[i] = n.connectNamed(ctx, addr, ai) })
		}
		dials.Wait()
		if slices.Contains(failures, nil) {
			return nil
		}
		return failures[0]
	})
}

// connectNamed connects to a peer that the operator has named by addr.
func (n *Node) connectNamed(ctx context.Context, addr string, ai peer.AddrInfo) error {
	n.trust(ai.ID)
	if n.scores.Banned(ai.ID) {
		return fmt.Errorf("connect to %s: %w", addr, ErrBanned)
	}
	err := redial.Connect(ctx, n.host, ai)
	if handshake.IsClock(err) {
		return fmt.Errorf("connect to %s: the clock of this machine is behind the peer's; correct it (it shows %s): %w",
			addr, time.Now().UTC().Format(time.DateTime), err)
	}
	if err != nil && slices.ContainsFunc(ai.Addrs, n.refused.Has) { // whatever became of the peer's other addresses
		return &UnreachedError{Addr: addr, cause: dialerr.OwnFilter, err: err}
	}
	if err != nil {
		return &UnreachedError{Addr: addr, cause: dialerr.Of(err), err: err}
	}
	if err := p2phost.Rejection(ctx, n.host, ai.ID); err != nil {
		return &UnreachedError{Addr: addr, cause: dialerr.Rejected, err: err}
	}
	return nil
}

// trust treats a peer as named by the operator: faults do not ban it, its private addresses are dialled, and it
// belongs to the node's own network.
func (n *Node) trust(p peer.ID) {
	if !n.scores.Name(p) {
		n.log.Info("too many peers are named: this one can be banned for faults, unless it is allowed", "peer", p)
	}
	n.relays.Name(p)
	n.border.Admit(p)
}

// UnreachedError explains a failed connection to a peer.
type UnreachedError struct {
	Addr  string
	cause dialerr.Cause
	err   error // of libp2p, with all that was tried
}

func (e *UnreachedError) Error() string {
	if e.cause == dialerr.Unknown {
		return fmt.Sprintf("connect to %s: %v", e.Addr, e.err)
	}
	return fmt.Sprintf("connect to %s: the peer %s", e.Addr, e.cause.Words())
}

// Unwrap returns libp2p's error.
func (e *UnreachedError) Unwrap() error { return e.err }

// Remedy returns advice for the user, or "" if there is none.
func (e *UnreachedError) Remedy() string { return e.cause.DialRemedy() }

// Peers returns the connected peers, ordered by ID.
func (n *Node) Peers() []PeerInfo {
	if n.host == nil {
		return nil
	}
	var list []PeerInfo
	for _, id := range n.host.Network().Peers() {
		c := n.paths.Best(id)
		if c == nil {
			continue
		}
		p := PeerInfo{ID: id.String(), Addr: c.RemoteMultiaddr().String(), Direction: "outbound", Path: string(n.paths.Of(c))}
		if multipath.Inbound(c) {
			p.Direction = "inbound"
		}
		p.RTT = n.host.Peerstore().LatencyEWMA(id)
		if v, err := n.host.Peerstore().Get(id, "AgentVersion"); err == nil {
			p.Agent, _ = v.(string)
		}
		list = append(list, p)
	}
	slices.SortFunc(list, func(a, b PeerInfo) int { return strings.Compare(a.ID, b.ID) })
	return list
}

// Paths counts connected peers by how they are reached.
type Paths struct {
	Direct  int `json:"direct"`
	Punched int `json:"punched"` // by hole punching
	Relayed int `json:"relayed"`
}

// PathsOf counts peers by path.
func PathsOf(list []PeerInfo) (p Paths) {
	for _, info := range list {
		switch nat.Path(info.Path) {
		case nat.Direct:
			p.Direct++
		case nat.Punched:
			p.Punched++
		case nat.Relayed:
			p.Relayed++
		}
	}
	return p
}

// Relays returns the IDs of the relays through which peers reach this node.
func (n *Node) Relays() []string {
	if n.relays == nil {
		return nil
	}
	var ids []string
	for _, p := range n.relays.State().Relays {
		ids = append(ids, p.String())
	}
	return ids
}

// FindProviders yields the peers with a provider record for c, as the DHT and the delegated routers find them; a peer
// comes again if more addresses turn up. [Node.Public] yields only the providers that a stranger may learn of: the
// DHT's providers and this node, and none for a private CID.
func (n *Node) FindProviders(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	return admitSeq(ctx, n, func(ctx context.Context, yield func(peer.AddrInfo, error) bool) {
		if n.dht == nil {
			yield(peer.AddrInfo{}, fmt.Errorf("find providers of %s: %w", c, ErrOffline))
			return
		}
		if !c.Defined() {
			yield(peer.AddrInfo{}, fmt.Errorf("find providers: %w", block.ErrUndefined))
			return
		}
		n.providersOf(ctx, c)(func(ai peer.AddrInfo, err error) bool { return yield(cloneAddrs(ai), err) })
	})
}

// cloneAddrs returns ai with addresses of its own; a multiaddr is a slice too.
func cloneAddrs(ai peer.AddrInfo) peer.AddrInfo {
	ai.Addrs = slices.Clone(ai.Addrs)
	for i, a := range ai.Addrs {
		ai.Addrs[i] = slices.Clone(a)
	}
	return ai
}

// Provide publishes a provider record for the stored block c. It returns once the request is on disk; the node
// republishes the record while it runs.
func (n *Node) Provide(ctx context.Context, c cid.Cid) error {
	return n.ProvideAll(ctx, []cid.Cid{c})
}

// Offer notifies a connected peer that it may fetch the DAG below c; the peer decides whether to do so. Private
// content is offered only to a peer that proves its ticket; otherwise the error is ErrPrivate. In DefaultNetwork, other
// content is offered only to a peer that this node names, as by Connect, or that knows c already; otherwise
// the error is ErrUnnamed.
func (n *Node) Offer(ctx context.Context, to peer.ID, c cid.Cid) error {
	return n.admit(ctx, "offer "+c.String(), func(ctx context.Context) error {
		if n.exchange == nil {
			return fmt.Errorf("offer %s: %w", c, ErrOffline)
		}
		link, err := unixfs.Resolve(ctx, n.Local(), unixfs.Path{Root: c})
		if err == nil {
			err = n.introduce(ctx, to, c)
		}
		if err != nil {
			return fmt.Errorf("offer %s: %w", c, err)
		}
		return n.exchange.Offer(ctx, to, c, int64(link.Tsize))
	})
}

// Offers yields the offers received and, with follow, new ones until ctx ends or the node closes. An offer starts no
// fetch.
func (n *Node) Offers(ctx context.Context, follow bool) iter.Seq[exchange.Offered] {
	return func(yield func(exchange.Offered) bool) {
		switch {
		case n.exchange == nil:
		case follow:
			ctx, cancel := n.life.Bind(ctx)
			defer cancel()
			n.exchange.Offers(ctx)(yield)
		default:
			slices.Values(n.exchange.Offered())(yield)
		}
	}
}

// GetValue returns the newest valid value of key in the DHT, such as the IPNS
// record under "/ipns/" and a peer ID's bytes.
func (n *Node) GetValue(ctx context.Context, key string) (_ []byte, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return nil, fmt.Errorf("get value: %w", err)
	}
	defer call.End(&err)
	if n.dht == nil {
		return nil, fmt.Errorf("get value: %w", ErrOffline)
	}
	value, err := n.dht.GetValue(ctx, key)
	return slices.Clone(value), err
}

// Gossip returns the node's pubsub, or nil when offline. The methods of a nil Gossip return errors.
func (n *Node) Gossip() *gossip.Gossip { return n.gossip }

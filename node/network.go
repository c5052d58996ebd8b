package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/net/addrfilter"
	"github.com/p2pnode/p2pnode/internal/net/conntrim"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/service"
	"github.com/p2pnode/p2pnode/node/internal/access/neighbours"
	"github.com/p2pnode/p2pnode/node/internal/host/internet"
	"github.com/p2pnode/p2pnode/node/internal/host/multipath"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
	"github.com/p2pnode/p2pnode/node/internal/host/patch"
	"github.com/p2pnode/p2pnode/node/internal/host/pause"
	"github.com/p2pnode/p2pnode/node/internal/host/peering"
	"github.com/p2pnode/p2pnode/node/internal/host/peerscore"
	"github.com/p2pnode/p2pnode/node/internal/host/relayservice"
	"github.com/p2pnode/p2pnode/node/internal/routing/delegated"
)

// networking is the part of a Node that talks to peers. The host and the protocols are nil when it is offline.
type networking struct {
	network   string          // its name
	private   bool            // it has a key
	bootstrap []peer.AddrInfo // the peers by which it joins
	scores    *peerscore.Book
	clocks    *p2phost.Clocks

	host         host.Host
	hidden       addrfilter.List // Options.NoAnnounce
	refused      addrfilter.List // Options.AddrFilters
	wantsPort    bool            // p2phost.DefaultPort, if no other program has it
	gate         *pause.Gate
	relays       *nat.Relays
	peering      *peering.Set
	paths        *nat.Paths
	multipath    *multipath.Service    // nil if it is turned off, or the host has other transports
	relayKey     cid.Cid               // by which peers find this node as a relay; undefined if it is none
	relayService *relayservice.Service // nil if it is no relay
	exchange     *exchange.Exchange
	neighbours   *neighbours.Screen // nil in a network with a name or a key
	dht          *dht.DHT
	delegated    *delegated.Client // nil without routers and HTTP retrieval
	services     *service.Mux
	gossip       *gossip.Gossip
	subscribers  *subscribers
	publicSide

	internetDefault bool // Options.Internet
	noProvide       bool // Options.NoProvide
}

// openHost makes the host, unless there is one.
func (n *Node) openHost(key crypto.PrivKey, o Options) error {
	n.relays, n.border = nat.NewRelays(), internet.NewBorder()
	n.host, n.gate = o.Host, pause.New()
	if n.host != nil {
		if len(o.NoAnnounce) > 0 || len(o.AddrFilters) > 0 {
			return errors.New("filter the addresses of Options.Host: give that host a gater and an address factory instead")
		}
		return nil
	}

	hidden, err := addrfilter.Parse(o.NoAnnounce)
	if err != nil {
		return fmt.Errorf("read NoAnnounce: %w", err)
	}
	n.hidden, n.refused = hidden, addrfilter.List{Subnets: o.AddrFilters}

	certClock := p2phost.NewCertClock()
	var paths *multipath.Service
	if !o.NoMultipath {
		paths = multipath.New(n.log, frame.Protocol)
	}
	h, err := p2phost.New(key, n.scores, n.relays, p2phost.Options{
		Listen: o.Listen, PreferDefaultPort: o.Repo != "", Announce: o.Announce, Bootstrap: o.waysIn(), PSK: o.PSK,
		NoNATTraversal: o.NoNATTraversal, Relay: o.Relay, PortMapping: o.PortMapping, Libp2p: o.Libp2p, Logger: o.Logger, Gater: n.border.Gater,
		Hidden: hidden, Refused: n.refused, Multipath: paths, NoBrowsers: o.NoBrowsers, CertClock: certClock, Pause: n.gate,
		Watermarks: p2phost.Watermarks{Low: o.ConnectionsLow, High: o.ConnectionsHigh},
	})
	if err != nil {
		return err
	}
	n.closers = append(n.closers, h.Close)
	n.host, n.wantsPort = h, o.Listen == nil && o.Repo != ""
	n.gate.Attach(pause.Options{Host: h, OnChange: n.notePause, Skip: n.border.Outsider})
	n.background("pause", n.gate.Run)

	listeners := h.Network().ListenAddresses()
	for _, c := range n.refused.Conflicts(listeners) {
		n.log.Warn(c.String() + "; " + addrfilter.ConflictRemedy)
	}

	if slices.ContainsFunc(listeners, maddr.IsBrowser) {
		n.background("certificates", func(ctx context.Context) error { certClock.Run(ctx); return nil })
	}
	if paths != nil && paths.InUse(h) {
		n.multipath = paths
		n.background("multipath", func(ctx context.Context) error { paths.Run(ctx, h); return nil })
	}
	return nil
}

// checkIdentity refuses a host with another key than the repo's, to which its documents, names and tickets belong.
func (n *Node) checkIdentity() error {
	if n.folder == nil || n.host.ID() == n.id {
		return nil
	}
	return fmt.Errorf("open repo %s of peer %s as peer %s: the host needs the repo's key; call Node.Host instead of passing a host or "+
		"an identity, or save your key as %s with crypto.MarshalPrivateKey", n.dir, n.id, n.host.ID(), filepath.Join(n.dir, "key"))
}

// openNetwork makes the protocols; nothing runs yet.
func (n *Node) openNetwork(ctx context.Context, key crypto.PrivKey, o Options) error {
	if err := n.openHost(key, o); err != nil {
		return err
	}
	if err := n.checkIdentity(); err != nil {
		return err
	}
	n.paths = nat.NewPaths(n.host.Network(), nat.Streams{Bulk: exchange.Protocols(), Lasting: service.Protocol})
	n.id = n.host.ID()

	// Naming a peer exempts it from bans for faults. That goes for the node itself and its bootstrap peers.
	named, err := p2phost.ParseAddrs(o.Bootstrap)
	if err != nil {
		return fmt.Errorf("read bootstrap: %w", err)
	}
	bootstrap, err := p2phost.ParseAddrs(o.waysIn())
	if err != nil {
		return fmt.Errorf("read Options.Contacts: %w", err)
	}
	n.scores.Name(n.id)
	n.bootstrap = bootstrap
	for i, p := range bootstrap {
		n.scores.Name(p.ID)
		bootstrap[i].Addrs = nat.BothWays(p.Addrs)
	}

	n.dht, err = dht.New(n.border.Inside(n.host), dht.Options{
		Network:   o.Network,
		Bootstrap: bootstrap,
		NoServer:  o.NoDHTServer,
		Blinding:  n.openNeighbours(named),
		Store:     n.state,
		Refuse:    n.scores.Banned,
		OnFault:   n.scores.Report,
		Logger:    o.Logger,

		BehindRouter: func() bool { return conntrim.BehindNAT(n.host, n.relays.Reachability()) },
	})
	if err != nil {
		return fmt.Errorf("open dht: %w", err)
	}
	n.provider, n.noProvide = n.dht, o.NoProvide
	if err := n.withdrawContent(ctx); err != nil {
		return err
	}

	n.closers = append(n.closers, p2phost.FindRelays(n.host, n.relays, n.dht, o.Network, bootstrap))
	if err := n.openRelay(o); err != nil {
		return err
	}
	if err := n.openGossip(ctx, o); err != nil {
		return err
	}
	if err := o.Limits.Check(); err != nil {
		return fmt.Errorf("open exchange: %w", err)
	}

	// Without a repo, the host may have its own identity. Documents must be signed with the key that peers know.
	if own := n.host.Peerstore().PrivKey(n.id); own != nil {
		key = own
	}
	n.prepareDocs(key, o)
	if _, err := n.docs.open(ctx); err != nil && !errors.Is(err, ErrKeyType) {
		return err
	}

	if err := n.openExchange(ctx, o); err != nil {
		return err
	}
	n.openServices()
	if err := n.openPeering(o.Peering); err != nil {
		return err
	}

	if n.shares.MayUseInternet() {
		n.holders.Load() // the public side must be on before an outsider connects
	}
	n.resumeInternet(ctx)
	return errors.Join(n.openNames(ctx, key, o), n.openWebLinks(ctx))
}

// openGossip makes the gossip of the node's network, and the public side with its own.
func (n *Node) openGossip(ctx context.Context, o Options) (err error) {
	g := gossip.Options{
		Network: o.Network,
		Score:   func(p peer.ID) float64 { return p2phost.GossipScore(n.scores, p) },
		OnFault: n.scores.Report,
		Store:   n.state,
		Finder:  n.dht,
		Pacer:   n.dht,
		Uplink:  func() int64 { return n.exchange.Limits().UpBytesPerSec }, // the exchange opens before gossip runs
		Logger:  o.Logger,
	}
	if n.gossip, err = gossip.New(n.border.Inside(n.host), g); err != nil {
		return fmt.Errorf("open gossip: %w", err)
	}
	n.subscribers = new(subscribers)
	return n.openInternet(ctx, o.InternetBootstrap, g)
}

// runNetwork has the protocols run once the node starts.
func (n *Node) runNetwork(o Options) {
	n.background("standing", func(ctx context.Context) error {
		p2phost.DropBanned(ctx, n.scores, n.host, n.dht, n.log)
		return nil
	})
	n.background("clocks", func(ctx context.Context) error { return n.clocks.Watch(ctx, n.host) })
	n.background("dht", n.dht.Run)
	n.background("reach", func(ctx context.Context) error { return n.relays.Watch(ctx, n.host, len(o.Announce) > 0) })
	if o.Host == nil && o.ConnectionsLow == 0 && o.ConnectionsHigh == 0 {
		n.background("router", func(ctx context.Context) error { conntrim.Run(ctx, n.host, n.relays.Reachability); return nil })
	}
	if o.Host == nil && o.ConnectionsHigh > 0 {
		n.background("watermark", func(ctx context.Context) error { conntrim.HoldWatermark(ctx, n.host, o.ConnectionsHigh); return nil })
	}
	if n.relayKey.Defined() {
		n.background("relay", n.runRelay)
	}
	n.runRoutes(o)
	n.background("paths", func(ctx context.Context) error { n.paths.Run(ctx); return nil })
	n.background("identify", func(ctx context.Context) error { return patch.Reidentify(ctx, n.host) })
	n.background("liveness", func(ctx context.Context) error { liveness.Watch(ctx, n.host); return nil })
	n.background("promises", func(ctx context.Context) error { n.reconcileProvided(ctx); return nil })
	n.background("events", n.logEvents)
	n.background("gossip", n.gossip.Run)
	if !o.NoMDNS {
		discover := func(ctx context.Context) error {
			return dht.RunMDNS(ctx, n.hidden.HideListeners(n.host), o.Network, func(ai peer.AddrInfo) { n.greet(ctx, ai) })
		}
		n.background("mdns", func(ctx context.Context) error { return n.gate.While(ctx, discover) })
	}
}

// greet connects to a peer that mDNS has found. That peer often dials this node at the same moment.
func (n *Node) greet(ctx context.Context, ai peer.AddrInfo) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	n.border.Admit(ai.ID)
	if err := redial.Connect(ctx, n.host, ai); err != nil {
		n.log.Debug("cannot connect to a local peer", "peer", ai.ID, "err", err)
	}
}

package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/lifetime"
	"github.com/p2pnode/p2pnode/internal/reach"
	"github.com/p2pnode/p2pnode/internal/standing"
	"github.com/p2pnode/p2pnode/internal/tracing"
)

// ErrOffline is returned by what needs the network on a node without one.
var ErrOffline = errors.New("node is offline")

// Node is a running peer. Its methods are safe for concurrent use.
type Node struct {
	life *lifetime.Lifetime // of its calls; nil in the zero Node

	id    peer.ID
	log   *slog.Logger
	store *guard      // every block goes through it
	disk  *disk.Store // nil when the store was injected or is memory
	state ds.Batching
	pins  *pins

	shares  *ledger[share]
	holders *holders // of what is shared by ticket; the exchange searches through it
	network string   // its name
	private bool     // it has a key
	joins   bool     // it was told of peers
	began   time.Time

	promises promises
	standing *standing.Book
	clocks   clocks

	tracer    *tracing.Tracer // nil when tracing is off
	collected atomic.Int64    // bytes

	dir      string // of the repo; "" for none
	readOnly bool   // it takes no writes: what must be kept is refused

	// The network; all nil when offline.
	host      host.Host
	wantsPort bool // defaultPort, if no other program has it
	relays    *reach.Relays
	paths     *reach.Paths
	exchange  *exchange.Exchange
	dht       *dht.DHT
	gossip    *gossip.Gossip

	bootstrap []peer.AddrInfo // by whom to join

	relayKey cid.Cid // by which peers find this node as a relay; undefined if it is none

	docs *replica.Replica // nil without an Ed25519 key

	stop     context.CancelFunc
	stopDocs func() // before stop: documents say goodbye
	running  errgroup.Group

	closeOnce sync.Once
	closers   []func() error // in the order of opening
	closeErr  error
}

// Open opens the node that o describes. It runs until Close; ctx bounds the
// opening only.
func Open(ctx context.Context, o Options) (_ *Node, err error) {
	o = o.withDefaults()
	n := &Node{life: new(lifetime.Lifetime), log: o.Logger, dir: o.Repo}
	n.network, n.private, n.joins, n.began = o.Network, len(o.PSK) > 0, len(o.Bootstrap) > 0, time.Now()
	defer func() {
		if err != nil {
			n.Close()
		}
	}()
	key, err := n.openRepo(ctx, o)
	if err != nil {
		return nil, err
	}
	if n.id, err = peer.IDFromPrivateKey(key); err != nil {
		return nil, fmt.Errorf("name peer: %w", err)
	}
	if n.pins, err = openPins(ctx, n.state, n.readOnly); err != nil {
		return nil, err
	}
	if err := n.openShares(ctx); err != nil {
		return nil, err
	}
	if err := n.openTracer(o); err != nil {
		return nil, err
	}
	if err := n.openStanding(ctx); err != nil {
		return nil, err
	}
	if n.disk != nil && n.disk.Writable() == nil && !n.readOnly {
		n.keepRoom()
	}
	if o.Offline {
		n.promises = dht.NewPromises(n.state)
		return n, n.openDocs(ctx, key, o)
	}
	if err := n.openNetwork(ctx, key, o); err != nil {
		return nil, err
	}
	n.start(o)
	return n, nil
}

// openRepo opens what is kept: key, blocks, state. Whatever was injected stays
// the caller's to close.
func (n *Node) openRepo(ctx context.Context, o Options) (crypto.PrivKey, error) {
	key, err := n.openFolder(o)
	if err != nil {
		return nil, err
	}
	var store blockstore.Store
	switch {
	case o.Store != nil:
		store = o.Store
	case o.Repo == "":
		store = blockstore.NewMem()
	default:
		if err := n.openDisk(ctx, o); err != nil {
			return nil, err
		}
		store = n.disk
	}
	n.store = newGuard(store)
	return key, n.openState(o)
}

func (n *Node) openDisk(ctx context.Context, o Options) error {
	if o.StorageMax != 0 && o.StorageMax < StorageMaxMin {
		return fmt.Errorf("limit storage to %d bytes: the least is %d", o.StorageMax, int64(StorageMaxMin))
	}
	dir := filepath.Join(o.Repo, "blocks")
	opts := disk.Options{SizeMax: o.StorageMax, CacheSizeMax: o.CacheSizeMax, Logger: o.Logger}
	if o.RebuildIndex {
		if _, err := disk.RebuildIndex(ctx, dir, opts); err != nil {
			return fmt.Errorf("rebuild index: %w", err)
		}
	}
	var err error
	if n.disk, err = disk.OpenContext(ctx, dir, opts); err != nil {
		return fmt.Errorf("open blocks: %w", err)
	}
	n.closers = append(n.closers, n.disk.Close)
	return nil
}

func (n *Node) openFolder(o Options) (crypto.PrivKey, error) {
	n.state = o.State
	if o.Repo == "" {
		if n.state == nil {
			n.state = dssync.MutexWrap(ds.NewMapDatastore())
		}
		if o.Host != nil {
			return o.Host.Peerstore().PrivKey(o.Host.ID()), nil
		}
		key, _, err := crypto.GenerateEd25519Key(rand.Reader)
		if err != nil {
			return nil, fmt.Errorf("make key: %w", err)
		}
		return key, nil
	}
	r, err := openRepo(o.Repo)
	if err != nil {
		return nil, err
	}
	n.closers = append(n.closers, r.close)
	n.readOnly = r.readOnly
	if r.keyOpen {
		n.log.Warn("the private key was readable by the group of its file, and is not any more", "repo", o.Repo)
	}
	return r.key, nil
}

// openState opens the repo's database. The blocks are open by now: on a full
// disk they have made room for it, or have found that there is none.
func (n *Node) openState(o Options) error {
	if n.state != nil {
		return nil
	}
	open := openState
	var room func(int64) error // nobody to ask when the blocks are elsewhere
	if n.disk != nil {
		room = n.disk.MakeRoom
		if err := n.disk.Writable(); err != nil {
			open, room = openStateCopy, func(int64) error { return err }
		}
	}
	if n.readOnly {
		open = openStateCopy
	}
	s, err := open(filepath.Join(o.Repo, "state"))
	if err != nil {
		return err
	}
	s.room = room
	n.closers = append(n.closers, s.Close)
	n.state = s
	return nil
}

// openHost makes the host, unless there is one.
func (n *Node) openHost(key crypto.PrivKey, o Options) error {
	n.relays = reach.NewRelays()
	if n.host = o.Host; n.host != nil {
		return nil
	}
	own, err := reachable(o, n.relays)
	if err != nil {
		return err
	}
	h, err := newHost(key, o, append([]libp2p.Option{gate(n.standing)}, own...)...)
	if err != nil {
		return err
	}
	dialsBack(h, o.Relay)
	n.closers = append(n.closers, h.Close)
	n.host, n.wantsPort = h, o.Listen == nil && o.Repo != ""
	return nil
}

// openNetwork makes the protocols; nothing runs yet.
func (n *Node) openNetwork(ctx context.Context, key crypto.PrivKey, o Options) error {
	if err := n.openHost(key, o); err != nil {
		return err
	}
	n.paths = reach.NewPaths(n.host.Network())
	n.id = n.host.ID()
	bootstrap, err := parseAddrs(o.Bootstrap)
	if err != nil {
		return fmt.Errorf("read bootstrap: %w", err)
	}
	n.standing.Name(n.id)
	n.bootstrap = bootstrap
	for i, p := range bootstrap {
		n.standing.Name(p.ID)
		bootstrap[i].Addrs = reach.BothWays(p.Addrs)
	}
	n.dht, err = dht.New(n.host, dht.Options{
		Network:   o.Network,
		Bootstrap: bootstrap,
		Store:     n.state,
		Refuse:    n.standing.Banned,
		Fault:     n.hearDHT,
		Logger:    o.Logger,

		BehindRouter: func() bool { return n.relays.BehindRouter(n.host) },
	})
	if err != nil {
		return fmt.Errorf("open dht: %w", err)
	}
	n.promises, n.holders.Finder = n.dht, n.dht
	n.openReach(o)
	n.gossip, err = gossip.New(n.host, gossip.Options{
		Network: o.Network,
		Score:   n.gossipScore,
		Invalid: n.hearGossip,
		Store:   n.state,
		Finder:  n.dht,
		Pacer:   n.dht,
		Logger:  o.Logger,
	})
	if err != nil {
		return fmt.Errorf("open gossip: %w", err)
	}
	if err := o.Limits.Check(); err != nil {
		return fmt.Errorf("open exchange: %w", err)
	}
	// The host may have an identity of its own: who edits is whom peers know.
	if own := n.host.Peerstore().PrivKey(n.id); own != nil {
		key = own
	}
	if err := n.openDocs(ctx, key, o); err != nil {
		return err
	}
	judge, err := n.judge(ctx)
	if err != nil {
		return err
	}
	x := exchange.Options{Store: n.served(), Finder: n.holders, Links: links, Judge: judge, Ban: judge.ban, Limits: o.Limits, Logger: o.Logger}
	if o.NoSwarm {
		x.Links = nil
	}
	if n.disk != nil {
		x.Copier = n.disk
	}
	n.exchange = exchange.New(n.host, n.traceExchange(x))
	return nil
}

// start runs the protocols until Close.
func (n *Node) start(o Options) {
	ctx, cancel := context.WithCancel(context.Background())
	n.stop = cancel
	run := func(name string, f func(context.Context) error) {
		n.running.Go(func() error {
			err := f(ctx)
			if err != nil && ctx.Err() == nil {
				n.log.Error("protocol ended", "protocol", name, "err", err)
			}
			return err
		})
	}
	run("standing", func(ctx context.Context) error { n.keepAway(ctx); return nil })
	run("clocks", func(ctx context.Context) error { return n.clocks.watch(ctx, n.host) })
	run("exchange", n.exchange.Run)
	run("dht", n.dht.Run)
	run("reach", func(ctx context.Context) error { return n.relays.Watch(ctx, n.host, len(o.Announce) > 0) })
	if o.Host == nil {
		run("router", func(ctx context.Context) error { n.relays.SpareRouter(ctx, n.host); return nil })
	}
	if n.relayKey.Defined() {
		run("relay", func(ctx context.Context) error { return n.carry(ctx, o.Network) })
	}
	run("paths", func(ctx context.Context) error { n.paths.Run(ctx); return nil })
	run("promises", func(ctx context.Context) error { n.keepPromises(ctx); return nil })
	run("events", n.logEvents)
	run("gossip", n.gossip.Run)
	run("tickets", n.meeting)
	run("shares", n.endShares)
	n.stopDocs = n.startDocs()
	if !o.NoMDNS {
		run("mdns", func(ctx context.Context) error {
			return dht.RunMDNS(ctx, n.host, o.Network, func(ai peer.AddrInfo) { n.greet(ctx, ai) })
		})
	}
}

// greet connects to a peer that was found nearby.
func (n *Node) greet(ctx context.Context, ai peer.AddrInfo) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	if err := n.host.Connect(ctx, ai); err != nil {
		n.log.Debug("connect to local peer", "peer", ai.ID, "err", err)
	}
}

// ID returns the peer ID.
func (n *Node) ID() peer.ID { return n.id }

// Package internet lets ticket holders rendezvous through the public IPFS network while the node stays in its own
// network. The public side is a client-mode IPFS DHT on the node's single host. It runs only while an internet ticket
// needs it, discovers relays, and publishes and looks up the provider records of those tickets.
//
// No pin, want or topic is announced there. node/internal/host/nat handles relay reservations and hole punching;
// node/internal/access/holders and crdt/replica handle ticket proofs.
//
// Invariant: a peer found through the public side is an outsider until the user or the node's own network names it,
// and the node's DHT and gossip exchange no stream with an outsider.
package internet

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/mount"
	"github.com/ipfs/go-datastore/namespace"
	dssync "github.com/ipfs/go-datastore/sync"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/conntrim"
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
)

const (
	// reviewInterval is how often a running public side checks its tickets and the host's addresses.
	reviewInterval = time.Second
	// stayTime is how long the public side runs after a received ticket was last used: other receivers may still
	// fetch from this node.
	stayTime = 10 * time.Minute
)

// Tickets are the node's tickets for files. The methods return at once.
type Tickets interface {
	// InternetKeys returns the keys of the live internet tickets that this node has issued, and of those that it
	// fetches by. fetching reports whether such a fetch runs.
	InternetKeys() (keys []cid.Cid, fetching bool)
	// IsInternetKey reports whether a key is that of an internet ticket.
	IsInternetKey(cid.Cid) bool
}

// Options says how to make a Side. All fields but Bootstrap and Forbidden are required.
type Options struct {
	Host    host.Host
	Border  *Border // attached to Host
	Relays  *nat.Relays
	Tickets Tickets
	Refuse  func(peer.ID) bool // banned peers
	OnFault fault.Func         // hears of malformed DHT messages
	Logger  *slog.Logger
	// State is the node's. It keeps the public peers between runs.
	State ds.Batching
	// Bootstrap replaces the built-in bootstrap peers, unless it is empty.
	Bootstrap []peer.AddrInfo
	// Forbidden keeps the side off whatever the tickets say, as in a network with a pre-shared key.
	Forbidden bool
}

// Side is the public side of a node. Its methods are safe for concurrent use.
type Side struct {
	o       Options
	dht     *dht.DHT // its journal is in memory, since the tickets determine the provided keys
	records *records
	wake    chan struct{} // holds a token when the tickets have changed

	mu        sync.Mutex // guards the following fields, and orders the opening and closing of the border
	stayUntil time.Time
	documents int // that are joined on this side
}

// New prepares the public side, and contacts no peer.
func New(o Options) (*Side, error) {
	if len(o.Bootstrap) == 0 {
		o.Bootstrap = dht.PublicBootstrappers()
	}
	d, err := dht.New(client{outside{o.Host, o.Border}}, dht.Options{
		Network:   dht.NetworkPublic,
		Bootstrap: o.Bootstrap,
		Store:     dhtStore(o.State),
		Refuse:    o.Refuse,
		OnFault:   o.OnFault,
		Logger:    o.Logger.With("side", "internet"),

		BehindRouter: func() bool { return conntrim.BehindNAT(o.Host, o.Relays.Reachability()) },
	})
	if err != nil {
		return nil, fmt.Errorf("prepare the public network: %w", err)
	}
	return &Side{o: o, dht: d, records: newRecords(d), wake: make(chan struct{}, 1)}, nil
}

// dhtStore keeps the DHT's routing tables in the node's state, so that a later visit needs no bootstrap peer. All else
// stays in memory.
func dhtStore(state ds.Batching) ds.Batching {
	mounts := []mount.Mount{{Prefix: ds.NewKey("/"), Datastore: dssync.MutexWrap(ds.NewMapDatastore())}}
	for _, table := range []string{"/table", "/lan/table"} {
		mounts = append(mounts, mount.Mount{Prefix: ds.NewKey(table), Datastore: namespace.Wrap(state, ds.NewKey(statePrefix+table))})
	}
	return mount.New(mounts)
}

// Review applies a change of the tickets. If one needs the public side, the border is open when Review returns.
func (s *Side) Review() {
	s.review()
	notify.Send(s.wake)
}

// Meet turns the public side on for a received ticket. Its issuer and relays become outsiders, unless they are known
// to be of the node's network.
func (s *Side) Meet(issuer peer.AddrInfo) {
	if issuer.ID == s.o.Host.ID() {
		return
	}
	s.mu.Lock()
	s.stayUntil = time.Now().Add(stayTime)
	s.mu.Unlock()
	s.Review()
	s.o.Border.exclude(issuer.ID)
	for _, a := range issuer.Addrs {
		if relay := maddr.RelayID(a); relay != "" {
			s.o.Border.exclude(relay)
		}
	}
}

// Outsider is Border.Outsider.
func (s *Side) Outsider(p peer.ID) bool { return s.o.Border.Outsider(p) }

func (s *Side) countDocuments(change int) {
	s.mu.Lock()
	s.documents += change
	s.mu.Unlock()
	s.Review()
}

// review opens or closes the border as the tickets need it, and returns their keys.
func (s *Side) review() (keys []cid.Cid, needed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys, fetching := s.o.Tickets.InternetKeys()
	if fetching {
		s.stayUntil = time.Now().Add(stayTime)
	}
	needed = !s.o.Forbidden && (len(keys) > 0 || s.documents > 0 || time.Now().Before(s.stayUntil))
	s.o.Border.setOpen(needed)
	return keys, needed
}

// Run joins the public network whenever a ticket needs it, until ctx ends.
func (s *Side) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		if _, needed := s.review(); needed {
			if err := s.visit(ctx); err != nil {
				return err
			}
			continue
		}
		notify.Wait(ctx, s.wake)
	}
	return nil
}

// visit joins the public network, and leaves it when no ticket needs it any more.
func (s *Side) visit(ctx context.Context) error {
	s.o.Logger.Info("joining the public IPFS network for internet tickets")
	var bootstrappers []peer.ID
	for _, p := range s.o.Bootstrap {
		bootstrappers = append(bootstrappers, p.ID)
	}
	// The DHT meets enough peers, and each that relays is a candidate.
	release := s.o.Relays.AddSource(nat.Source{Bootstrap: bootstrappers, Owns: s.o.Border.excluded})
	visiting, leave := context.WithCancel(ctx)
	defer leave()
	tasks, visiting := errgroup.WithContext(visiting)
	tasks.Go(func() error { return s.dht.Run(visiting) })
	tasks.Go(func() error { defer leave(); s.advertise(visiting); return nil })
	err := tasks.Wait()
	release()
	if ctx.Err() == nil {
		s.o.Border.disconnectOutsiders()
		s.o.Logger.Info("left the public IPFS network: no internet ticket is in use")
	}
	return err
}

// advertise keeps the provider records current until ctx ends or no ticket needs them. A record names the addresses
// of its provider, so all are sent again when the relays change.
func (s *Side) advertise(ctx context.Context) {
	tick := time.NewTicker(reviewInterval)
	defer tick.Stop()
	var advertised []string
	for ctx.Err() == nil {
		keys, needed := s.review()
		err := s.records.setTickets(ctx, keys)
		if !needed {
			return
		}
		if now := entryPoints(s.o.Host.Addrs()); err == nil && !slices.Equal(now, advertised) {
			advertised, err = now, s.records.renew(ctx)
		}
		if err != nil && ctx.Err() == nil {
			s.o.Logger.Warn("cannot publish the provider records of internet tickets", "err", err)
		}
		select {
		case <-tick.C:
		case <-s.wake:
		case <-ctx.Done():
		}
	}
}

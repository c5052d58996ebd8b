// Package dht finds content and peers without a central index. It keeps provider records, peer addresses and signed
// values in a Kademlia distributed hash table. It neither transfers blocks nor verifies providers.
//
// Call [New] and [DHT.Run]. [DHT.Provide] publishes provider records and [DHT.FindProviders] looks them up;
// [RunMDNS] finds peers on the LAN.
//
// go-libp2p-kad-dht supplies the routing table and the server, and only this package imports it. Read dht.go first:
// DHT.serve lists the background tasks. Then follow a search through findproviders.go, and a provider record through
// provide.go.
//
// # Lookups
//
// Every operation uses one lookup, the walk (walk.go). A quarter of a public network's servers are dead, so a walk has
// its result long before its last dial has failed. Each operation therefore acts on answers as they come, and
// returns once it has its own (findpeer.go, values.go).
//
// # Providing
//
// Provide writes CIDs to a journal on disk (journal.go). Workers publish the pending entries (backlog.go), with one
// lookup for each run of neighbouring keys (provide.go). The sweep renews them in the same way, region by
// region, once per interval (sweep.go). Behind a home router, background dials are paced (dial_pacing.go).
// Among strangers, records go under blinded keys (blind.go).
//
// Invariant: once Provide returns nil, the CIDs are durably in the journal and are reprovided until Unprovide.
// Every queue can be rebuilt from the journal.
//
// # Joining
//
// A network's name selects the protocol prefix and the bootstrap peers (network.go). The "ipfs" network has a
// public and a LAN DHT, as in Kubo (lan.go). A node joins through its saved routing table and the bootstrap peers
// (bootstrap.go), and refreshes the table one bucket at a time (refresh.go).
//
// # Sybil and eclipse defence
//
// Identities are free, so no decision depends on how many peers agree. Against an eclipse, known peers keep their
// routing-table slots, also across restarts (table.go). Against flooding, no peer's records or answers can exhaust
// the space that others need (provider_store.go, sender.go).
//
// Sybils that choose IDs next to a key can hide its provider records. Three mechanisms get past them. They do not
// cover FindPeer, GetValue or PutValue.
//
//   - The census estimates the network's size, which distinguishes such a cluster from chance (netsize.go).
//   - A key's region is the part of the key space where its nearest peers should lie. It is crowded if they lie
//     much closer to the key. Records and searches then go to the whole region (region.go).
//   - A crawl searches a crowded region for the peers that the node has never met (region_crawl.go).
//
// Sybils all over the key space can capture a lookup at its first hop. Four more mechanisms, which are off in the
// "ipfs" network, keep honest peers in touch:
//
//   - The address book also holds the servers for which the routing table has no slot, and answers name them.
//     Sampled probes keep dead ones out (addrbook.go, handler_closer.go).
//   - Anchors are long-known servers and, within a budget, the bootstrap peers. Refreshes ask them for the peers that
//     Sybils hide (anchor.go).
//   - A node that is new or has evidence of an attack starts its walks from the anchors too (suspicion.go). They see
//     only the first bits of the key (walk_cover.go).
//   - Subnet weights make a whole subnet count about as much as one peer, in the address book and in walks
//     (internal/addrbook, walk_front.go).
//
// Sources: the libp2p kad-dht specification; IPIP-337 and Kubo's reprovide sweep.
package dht

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/namespace"
	dssync "github.com/ipfs/go-datastore/sync"
	kad "github.com/libp2p/go-libp2p-kad-dht"
	"github.com/libp2p/go-libp2p-kad-dht/amino"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"golang.org/x/sync/semaphore"

	"github.com/p2pnode/p2pnode/dht/internal/addrbook"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// ErrNoPeers means that a lookup had no peer to ask: the routing table is empty, or the DHT has
// stopped.
var ErrNoPeers = errors.New("no DHT peers")

// errRunTwice is returned by a second, concurrent Run.
var errRunTwice = errors.New("run DHT: already running")

// FaultKind is a way for a peer to misbehave, in any protocol. Its methods Protocol and String name it, and Weight
// returns its penalty to a peer score, from 0 to 100.
type FaultKind = fault.Kind

// Options configures a DHT. The zero value is a server in the default network with no
// persistent state.
type Options struct {
	// Network is the network's name: up to 32 lower-case letters, digits and inner hyphens. ""
	// means "p2pnode"; "ipfs" is the public IPFS DHT plus a LAN DHT for private addresses.
	Network string
	// Bootstrap lists the bootstrap peers. nil means the public bootstrappers for "ipfs", and none
	// for other networks.
	Bootstrap []peer.AddrInfo
	// NoServer keeps the node a client even when it is reachable: it answers no requests.
	NoServer bool
	// Blinding publishes provider records under a hash of their multihash, where FindContent finds them. nil means
	// the multihash itself, as the kad-dht specification has it.
	Blinding *Blinding
	// Store holds the journal, other peers' records, the routing table and the address book. Its
	// Sync must make writes durable. nil means memory.
	Store ds.Batching
	// Refuse reports whether a peer is banned from the routing table and from lookups. It must not
	// block. nil bans no peer.
	Refuse func(peer.ID) bool
	// OnFault is called with the sender of each malformed message. It must not block. It may be nil.
	OnFault func(peer.ID, FaultKind)
	// BehindRouter reports whether the node is behind NAT with a small connection table, as on a
	// home router. Refreshes and reprovides then dial slowly: see Unhurried. It must not block. nil
	// means never.
	BehindRouter func() bool
	// Logger receives background events. nil discards them.
	Logger *slog.Logger

	// Only tests set the following.
	reprovideInterval time.Duration // between renewals of provider records; zero means 22 h
	snapshotInterval  time.Duration // between saves of a changed routing table; zero means 30 s
}

// DHT is a node's membership in one network. Lookups wait for Run; the journal works without it.
type DHT struct {
	host      host.Host
	pacer     *pacer
	network   networkName
	lan       *DHT // nil unless the network is the public one; see lan.go
	bootstrap []peer.AddrInfo
	o         Options
	log       *slog.Logger
	journal   *journal
	snapshots *snapshots
	contacts  contacts
	census    census
	book      *addrbook.Book
	suspicion suspicion
	budget    bootstrapBudget
	created   time.Time
	crowded   crowdedHashes
	records   ds.Batching // kad-dht's datastore: the records that other peers stored here

	addrSearches, pacedAddrSearches *semaphore.Weighted // see provider_addrs.go

	gate            gate
	fresh           freshQueue
	underReplicated atomic.Bool           // a record reached at most half of the peers that the table offers
	refreshing      chan struct{}         // holds a token while a refresh is wanted
	rejoining       chan struct{}         // holds a token while a redial is wanted
	probing         chan struct{}         // holds a token while probes of the address book are wanted
	referrals       atomic.Uint64         // how often answers have named a disconnected server
	refreshed       atomic.Int64          // time of the last refresh, in Unix seconds
	joinEnd         atomic.Int64          // lookups wait for a first peer until then; Unix nanoseconds, or 0 if no peer is known
	joinErr         atomic.Pointer[error] // of the last dial to join, nil if it succeeded
	fullAnswers     atomic.Bool           // the network has more servers than an answer names, so some can be hidden
	running         atomic.Bool
	started         notify.Latch // the first Run has opened the gates, or has failed to
	counts          counts
}

// core is the running kad-dht instance.
type core = kad.IpfsDHT

// New returns a DHT on h that does nothing until Run. An invalid network name gives a
// *[NameError].
func New(h host.Host, o Options) (*DHT, error) {
	n, err := parseNetwork(o.Network)
	if err != nil {
		return nil, err
	}

	if o.Store == nil {
		o.Store = dssync.MutexWrap(ds.NewMapDatastore())
	}
	if o.reprovideInterval <= 0 {
		o.reprovideInterval = amino.DefaultReprovideInterval
	}
	if o.snapshotInterval <= 0 {
		o.snapshotInterval = snapshotInterval
	}
	if o.Refuse == nil {
		o.Refuse = func(peer.ID) bool { return false }
	}
	if o.OnFault == nil {
		o.OnFault = fault.Ignore
	}
	if o.BehindRouter == nil {
		o.BehindRouter = func() bool { return false }
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Bootstrap == nil {
		o.Bootstrap = n.bootstrap()
	}

	d := newDHT(h, n, o)
	if n.public() {
		d.lan = newLAN(h, o)
	}
	return d, nil
}

// newDHT is New for options whose defaults are filled in.
func newDHT(h host.Host, n networkName, o Options) *DHT {
	book := new(addrbook.Book)
	return &DHT{
		host:       h,
		pacer:      newPacer(bookDialer{h, book}, o.BehindRouter),
		book:       book,
		created:    time.Now(),
		network:    n,
		bootstrap:  o.Bootstrap,
		o:          o,
		log:        o.Logger,
		journal:    newJournal(o.Store),
		snapshots:  &snapshots{store: o.Store, key: ds.NewKey("/table").ChildString(string(n))},
		records:    namespace.Wrap(o.Store, ds.NewKey("/records").ChildString(string(n))),
		gate:       newGate(),
		fresh:      newFreshQueue(),
		refreshing: make(chan struct{}, 1),
		probing:    make(chan struct{}, 1),
		rejoining:  make(chan struct{}, 1),
		budget:     newBootstrapBudget(),

		addrSearches:      semaphore.NewWeighted(addrSearchesRunning),
		pacedAddrSearches: semaphore.NewWeighted(1),
	}
}

// Run joins the network, serves peers and publishes the journal's provider records until ctx
// ends. It then saves the routing table, waits for its goroutines and returns nil. The host
// must outlive Run, and the store both: a request in flight may still read a record.
func (d *DHT) Run(ctx context.Context) error {
	if !d.running.CompareAndSwap(false, true) {
		return errRunTwice
	}
	defer d.running.Store(false)
	defer d.started.Set()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var tasks sync.WaitGroup
	for _, d := range slices.Backward(d.all()) { // the LAN DHT first, since lookups begin once d is open
		c, err := d.open(ctx)
		if err != nil {
			cancel()
			tasks.Wait()
			return err
		}
		tasks.Go(func() { d.serve(ctx, c) })
	}
	d.started.Set()
	if err := d.copyJournalToLAN(ctx); err != nil && ctx.Err() == nil {
		d.log.Warn("provide on the LAN", "error", err)
	}
	tasks.Wait()
	return nil
}

// open loads the saved state, starts kad-dht and opens the gate for lookups.
func (d *DHT) open(ctx context.Context) (*core, error) {
	if err := d.journal.load(ctx); err != nil {
		return nil, fmt.Errorf("load provider journal: %w", err)
	}
	snap, err := d.snapshots.load(ctx)
	if err != nil {
		d.log.Warn("start without routing-table snapshot", "error", err)
	}
	if err := d.loadBook(ctx); err != nil {
		d.log.Warn("load address book", "error", err)
	}
	d.contacts.set(snap.Peers)
	d.refreshed.Store(snap.Refreshed)
	d.census.set(snap.Sizes)
	c, err := d.start(snap.Peers)
	if err != nil {
		return nil, fmt.Errorf("start DHT: %w", err)
	}
	if len(snap.Peers)+len(d.bootstrap) > 0 {
		d.expectPeers() // before the gate admits the first lookup
	}
	d.gate.open(c)
	d.fresh.clear() // the backlog starts with these hashes, read from the journal
	return c, nil
}

// serve runs the background tasks until ctx ends, and closes kad-dht.
func (d *DHT) serve(ctx context.Context, c *core) {
	var tasks sync.WaitGroup
	for _, task := range []func(context.Context, *core){
		d.join, d.refresh, d.stayFindable, d.watchPeers, d.watchClock, d.saveTable, d.provideFresh, d.provideBacklog, d.sweep,
		d.maintainBook, d.probeServers, d.dropUnpartitionedRecords,
	} {
		tasks.Go(func() { task(ctx, c) })
	}
	<-ctx.Done()
	tasks.Wait()
	d.gate.close()
	if err := c.Close(); err != nil { // their providers send them again
		d.log.Warn("save the last provider records", "error", err)
	}
	d.host.RemoveStreamHandler(d.network.protocol()) // kad-dht leaves its handler, which would read a closed store
}

// start starts kad-dht with the routing table of the last run. A new peer enters the table only by answering a
// request, and the sender holds all requests back until the saved peers are restored.
func (d *DHT) start(known []knownPeer) (*core, error) {
	restored := make(chan struct{})
	defer close(restored)
	sender := func(_ host.Host, protocols []protocol.ID) pb.MessageSenderWithDisconnect {
		return d.newMessageSender(protocols, restored)
	}
	others := newProviderStore(d.records, d.host.ID())
	opts := append(d.network.rules(d.host), kad.QueryFilter(d.mayAsk), kad.RoutingTableFilter(d.mayEnter),
		kad.WithCustomMessageSender(sender), kad.Datastore(d.records), kad.DisableAutoRefresh(),
		kad.ProviderDatastore(others), kad.ProviderManagerOpts(others.expiryInterval()),
		kad.RoutingTablePersistence(0), // saveTable and restoreTable do that
		kad.OnRequestHook(noteRequest))
	if d.o.NoServer {
		opts = append(opts, kad.Mode(kad.ModeClient))
	}
	c, err := kad.New(serverHost{d.pacer, d}, opts...)
	if err == nil {
		d.restoreTable(c, known)
	}
	return c, err
}

// Stats is a snapshot of a DHT's counters.
type Stats struct {
	Network        string `json:"network"`         // name of the network
	Mode           string `json:"mode"`            // "server", "client", "auto" (a server once it is reachable) or "stopped"
	TableSize      int    `json:"table_size"`      // peers in the routing table
	Provided       int    `json:"provided"`        // CIDs whose provider records are published and renewed
	Pending        int    `json:"pending"`         // CIDs not yet published
	ProvidesDone   uint64 `json:"provides_done"`   // provider records published
	ProvidesFailed uint64 `json:"provides_failed"` // failed attempts; each is retried
	Lookups        uint64 `json:"lookups"`         // finds, gets and puts begun by callers
	LookupsRunning int    `json:"lookups_running"` // lookups in progress
}

// counts are the parts of Stats that only grow.
type counts struct {
	provided, failed, lookups atomic.Uint64
}

// Stats may be called at any time. Peers and counters sum the public and the LAN DHT. Mode,
// Provided and Pending are the LAN DHT's if only it has peers.
func (d *DHT) Stats() Stats {
	s, primary := Stats{Network: string(d.network), Mode: "stopped"}, d.primary()
	s.Provided, s.Pending = primary.journal.sizes()
	if c, _ := primary.gate.peek(); c != nil {
		s.Mode = modeName(c.Mode())
	}
	for _, d := range d.all() {
		_, running := d.gate.peek()
		s.TableSize += d.tableSize()
		s.ProvidesDone += d.counts.provided.Load()
		s.ProvidesFailed += d.counts.failed.Load()
		s.Lookups += d.counts.lookups.Load()
		s.LookupsRunning += running
	}
	return s
}

func modeName(m kad.ModeOpt) string {
	switch m {
	case kad.ModeServer, kad.ModeAutoServer:
		return "server"
	case kad.ModeClient:
		return "client"
	default:
		return "auto"
	}
}

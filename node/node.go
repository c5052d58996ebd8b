package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/base/tracing"
	"github.com/p2pnode/p2pnode/internal/content/denylist"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/node/internal/access/attach"
	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
	"github.com/p2pnode/p2pnode/node/internal/host/ticketaddr"
	"github.com/p2pnode/p2pnode/node/internal/routing/namesys"
	"github.com/p2pnode/p2pnode/node/internal/store/download"
	"github.com/p2pnode/p2pnode/node/internal/store/mfsroot"
	"github.com/p2pnode/p2pnode/node/internal/store/pin"
	"github.com/p2pnode/p2pnode/node/internal/web/weblink"
)

// ErrOffline is returned by calls that need the network on an offline node.
var ErrOffline = errors.New("node is offline")

// Node is a running peer. Its methods are safe for concurrent use.
type Node struct {
	// Public copies the struct, so all state that changes after Open lies behind pointers.
	public    bool
	pinChoice adapter.PinChoice
	watch     watcher // see Watched; or nil
	adapterHandle

	life   *lifetime.Lifetime // nil in a zero Node
	id     peer.ID
	log    *slog.Logger
	tracer *tracing.Tracer // nil when tracing is off
	began  time.Time

	storage
	networking
	sharing
	pins        *pin.Set
	directPins  *pin.DirectSet
	following   *following
	downloads   *download.Set
	assemblies  *assemble.Jobs
	attachments *attach.Set
	mfs         *mfsroot.Set
	denylists   *denylist.Lists
	confinement confinement
	provider    provider
	webLinks    *weblink.Sender
	webSent     *atomic.Int64 // bytes
	names       *namesys.System
	docs        *documents

	*runState
}

// adapterAPI has the calls that only this module's adapters need, which get it from adapter.Of.
type adapterAPI struct{ *Node }

// adapterHandle keeps the name of the embedded field unexported. With a struct as its type argument, every package that
// uses a Node would compile a wrapper for each of Node's methods.
type adapterHandle = adapter.Handle[*adapterAPI]

// runState is the part of a Node that Open starts and Close stops.
type runState struct {
	tasks    []task // until start
	stop     context.CancelFunc
	stopDocs func() // runs before stop, so that documents can notify their peers
	running  errgroup.Group

	deferredMFS deferredMFS
	closeOnce   sync.Once
	closers     []func() error // in the order of opening
	closeErr    error
}

// Open starts a node, which runs until Close; ctx bounds only the opening.
func Open(ctx context.Context, o Options) (_ *Node, err error) {
	o = o.withDefaults()
	n := &Node{life: new(lifetime.Lifetime), log: o.Logger, assemblies: new(assemble.Jobs), runState: new(runState)}
	n.adapterHandle = adapter.NewHandle(&adapterAPI{n})
	n.webSent = new(atomic.Int64)
	n.clocks, n.visits = new(p2phost.Clocks), new(ticketaddr.Visits)
	n.network, n.private, n.began = o.Network, len(o.PSK) > 0, time.Now()
	n.internetDefault = o.Internet

	if o.Internet {
		if err := n.checkInternet(); err != nil {
			return nil, fmt.Errorf("open node with Options.Internet: %w", err)
		}
	}

	defer func() {
		if err != nil {
			n.Close()
		}
	}()

	// The order matters: later parts use earlier ones, and the collector may start only when all sets of roots are
	// added.
	key, err := n.openRepo(ctx, o)
	if err != nil {
		return nil, err
	}
	if n.id, err = peer.IDFromPrivateKey(key); err != nil {
		return nil, fmt.Errorf("derive peer ID: %w", err)
	}

	n.recordConfinement(ctx, o)
	if err := n.openPins(ctx); err != nil {
		return nil, err
	}
	if err := n.openShares(ctx, o); err != nil {
		return nil, err
	}
	if err := n.openDownloads(ctx); err != nil {
		return nil, err
	}
	if err := n.openAttachments(ctx, o); err != nil {
		return nil, err
	}
	if n.mfs, err = mfsroot.Open(ctx, n.collector, n.state, n.readOnly); err != nil {
		return nil, err
	}

	if err := n.openTracer(o); err != nil {
		return nil, err
	}
	if err := n.openPeerScores(ctx); err != nil {
		return nil, err
	}
	n.provider = dht.NewPromises(n.state) // until the DHT takes over; a change of roots withdraws records
	if err := n.distrustOutdated(ctx); err != nil {
		return nil, err
	}
	if err := n.startCollector(ctx); err != nil {
		return nil, err
	}

	if o.Offline {
		n.prepareDocs(key, o)
		if err := errors.Join(n.openNames(ctx, key, o), n.openWebLinks(ctx)); err != nil {
			return nil, err
		}
		return n, nil
	}

	// The tasks that the parts register with background run only from start on, when all parts exist.
	if err := n.openNetwork(ctx, key, o); err != nil {
		return nil, err
	}
	n.serveAttachments()
	n.runNetwork(o)
	n.start()
	return n, nil
}

// A task runs until its context ends.
type task struct {
	name string
	run  func(context.Context) error
}

// background has a task run from the end of Open until Close. An offline node runs none.
func (n *Node) background(name string, run func(context.Context) error) {
	n.tasks = append(n.tasks, task{name, run})
}

func (n *Node) start() {
	ctx, cancel := context.WithCancel(context.Background())
	n.stop = cancel
	for _, t := range n.tasks {
		n.running.Go(func() error {
			err := t.run(ctx)
			if err != nil && ctx.Err() == nil {
				n.log.Error("protocol stopped with an error", "protocol", t.name, "err", err)
			}
			return opError(t.name, err)
		})
	}
	n.stopDocs = n.startDocs()
}

// ID returns the peer ID.
func (n *Node) ID() peer.ID { return n.id }

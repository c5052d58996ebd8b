// Package gossip is publish/subscribe for small signed messages. They usually reach a topic's members within a
// second, though no member knows all the others.
//
// Take a node's Gossip, or call [New] and [Gossip.Run]. [Gossip.Join] a topic, then [Topic.Publish], and range over
// [Topic.Messages] and [Topic.PeerEvents]. [Gossip.JoinPlain] joins a topic that is shared with Kubo instead. Members
// find each other among remembered peers and through a [Finder].
//
// Delivery is best effort: a message may be lost, reordered or, after a while, repeated. Use gossip to announce
// data, and fetch the data by other means.
//
// # Protocol
//
// Only this package imports go-libp2p-pubsub (gossipsub 1.1 and later). Its policy is fixed: messages are signed and
// validated before forwarding, sizes and counts are bounded, and a peer score (score.go) keeps spammers out of the mesh.
// A Validator's verdicts count only in their topic (shutout.go). Plain topics allow for Kubo and js-libp2p (foreign.go,
// request.go).
//
// Invariant: [Subscription.Next] returns only messages that their author signed and the topic's [Validator] accepted.
//
// # Reading the code
//
// Read topic.go first. A message then passes publish.go, validate.go and subscription.go. gossip.go configures and
// starts pubsub, to which the package adds three things:
//
//   - Recipient selection saves bytes. An author floods as far as its uplink allows (flood.go), and announcements go to the
//     members that need them (announce.go) or are near (shortcut.go).
//   - Discovery keeps members connected. The tracer reports members that come and go (presence.go), and a book on
//     disk remembers a few of each topic (members.go). The discoverer redials them (discovery.go) and searches the
//     Finder for more (search.go), on the schedule of internal/discovery.
//   - Recovery restores the state that pubsub loses. A wrapper around its streams repeats forgotten subscriptions
//     (streams.go) and dropped messages (overflow.go), missing streams are reopened (repair.go), and a restarted peer is
//     not scored as an attacker (restart.go).
//
// Sources: the libp2p gossipsub specification, versions 1.0 to 1.3; Vyzovitis et al., "GossipSub: Attack-Resilient
// Message Propagation", 2020; the score parameters of Lotus, a Filecoin client.
package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"golang.org/x/time/rate"

	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// Limits of every topic.
const (
	// DataSizeMax is the largest message in bytes, except in a plain topic.
	DataSizeMax = 64 << 10
	// TopicsMax limits the topics of any peer, including this one, and separately its plain topics.
	TopicsMax = 256
	// TopicSizeMax is the longest topic name in bytes.
	TopicSizeMax = 128
	// BufferSize is how many bytes of messages wait for a slow subscriber: four of the largest, or thousands of small ones.
	BufferSize = 4 << 20

	networkSizeMax = 64 // bytes of a network's name
	// envelopeSizeMax is a message's overhead besides its data: author, sequence number, topic, signature and, for
	// RSA authors, their key.
	envelopeSizeMax = 4 << 10
	// queueMax is how many RPCs wait for one peer, and how many messages for the check of their signatures. pubsub
	// drops further ones. Its default of 32 loses part of a burst of 100 messages.
	queueMax = 128
)

var (
	// ErrStopped is returned by all calls after Run has ended.
	ErrStopped = errors.New("gossip has stopped")
	// ErrRejected means that the topic's Validator refused a message passed to Publish.
	ErrRejected = errors.New("message rejected by the topic's validator")
	// ErrClosed means that the topic or subscription is closed.
	ErrClosed = errors.New("closed")

	errRunTwice = errors.New("run gossip: Run can be called only once")
	errNoGossip = errors.New("no gossip: the node is offline, or the value is not from New")
)

// FaultKind is a way for a peer to misbehave, in any protocol. Its methods Protocol and String name it, and Weight
// returns its penalty to a peer score, from 0 to 100.
type FaultKind = fault.Kind

// Options configure gossip. The zero value is the default network.
type Options struct {
	// Network keeps the topics of different networks apart. "" means "p2pnode".
	Network string
	// Protocol replaces gossipsub's protocol IDs, so that two isolated Gossips can share a host. ""
	// means the standard ones.
	Protocol protocol.ID
	// Score returns an application-specific peer score, about −100 to 100, which is added to the
	// gossipsub score. Values from −10 to 0 count as 0; at −50 the peer is graylisted. It must not
	// block or call this package. nil means 0.
	Score func(peer.ID) float64
	// OnFault is called for a peer that sends a message without a valid signature, or its own
	// message beyond DataSizeMax. A Validator's verdicts are not reported: see Reject. It must not block or call this package. It may be nil.
	OnFault func(peer.ID, FaultKind)
	// Store remembers each topic's members, to find them after a restart. Its batches must be
	// atomic, and durable once committed and synced. nil means memory.
	Store ds.Batching
	// Finder discovers a topic's members and advertises this peer. With nil, only peers that
	// already know each other meet.
	Finder Finder
	// Pacer rate-limits the searches that are repeated long after a join. nil means no limit.
	Pacer Pacer
	// Uplink returns the rate at which the host can send, in bytes per second. Publish sends a message to as many members
	// as half a second allows, and at least to the mesh. It must not block. nil, or a result of 0, means 20 Mbit/s.
	Uplink func() int64
	// Logger receives background events. nil discards them.
	Logger *slog.Logger
}

// Gossip is a host's membership in the topics of one network. It can be used before Run: joins
// take effect and publishing proceeds when Run starts. A host that has never joined a topic
// does not speak gossipsub.
//
// The methods of a nil or zero Gossip, Topic or Subscription return errors.
type Gossip struct {
	host       host.Host
	o          Options
	prefix     string
	tracer     *tracer
	discoverer *discoverer
	streams    *streams
	announcer  *announcer
	shutouts   *shutouts

	floodBudget *rate.Limiter // in bytes; only pubsub's goroutine uses it

	started, ended chan struct{}
	calls          lifetime.Lifetime // closed with ErrStopped when Run ends

	// life is held while topics are joined or closed, including the calls into pubsub. That is safe because none of
	// pubsub's callbacks takes it.
	life          sync.Mutex
	topics        map[string]*topic           // by wire name
	backlogs      map[*topic][][]byte         // the messages that Post holds
	ran           time.Time                   // when Run was called; zero before
	spawn         func(func(context.Context)) // starts a goroutine that Run waits for; nil unless running
	createPubSub  func() (*pubsub.PubSub, error)
	pubsub        *pubsub.PubSub // nil before the first topic
	batcher       *batcher       // likewise
	pubsubStarted time.Time      // when pubsub was set
}

// New returns a Gossip on h that does nothing until Run. The host must have its private key, to
// sign messages.
func New(h host.Host, o Options) (*Gossip, error) {
	if h == nil {
		return nil, errors.New("create gossip: the host is nil")
	}
	o.Network = cmp.Or(o.Network, "p2pnode")
	if len(o.Network) > networkSizeMax || strings.Contains(o.Network, "/") {
		return nil, fmt.Errorf("network name %q: use at most %d bytes and no slash", o.Network, networkSizeMax)
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Store == nil {
		o.Store = dssync.MutexWrap(ds.NewMapDatastore())
	}
	if o.OnFault == nil {
		o.OnFault = fault.Ignore
	}
	prefix := "/p2pnode/" + o.Network + "/"
	y := newTracer(prefix, o.OnFault)
	y.announcer, y.streams = newAnnouncer(h, y), newStreams(h, y)
	return &Gossip{
		host:       h,
		o:          o,
		prefix:     prefix,
		tracer:     y,
		discoverer: newDiscoverer(h, o, y),
		streams:    y.streams,
		announcer:  y.announcer,
		shutouts:   newShutouts(),
		started:    make(chan struct{}),
		ended:      make(chan struct{}),
		topics:     make(map[string]*topic),
		backlogs:   make(map[*topic][][]byte),
	}, nil
}

// usable reports whether g comes from New.
func (g *Gossip) usable() bool { return g != nil && g.host != nil }

// admit begins a call that the end of Run cancels and waits for.
func (g *Gossip) admit(ctx context.Context) (context.Context, *lifetime.Call, error) {
	if !g.usable() {
		return nil, nil, errNoGossip
	}
	return g.calls.Admit(ctx)
}

// Run gossips until ctx ends, waits for the goroutines that it can wait for, and returns nil.
// It can be called once.
func (g *Gossip) Run(ctx context.Context) error {
	if !g.usable() {
		return errNoGossip
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if !g.claimRun() {
		return errRunTwice
	}
	var tasks sync.WaitGroup
	err := g.start(ctx, &tasks)
	if err == nil {
		<-ctx.Done()
	} else if ctx.Err() != nil {
		err = nil // it was stopped while it started
	}
	g.calls.Close(ErrStopped)
	cancel()
	g.life.Lock()
	g.spawn = nil
	close(g.ended)
	for _, t := range g.topics {
		t.stopLinger()
	}
	g.life.Unlock()
	tasks.Wait()
	g.resetStreams()
	return err
}

func (g *Gossip) claimRun() bool {
	g.life.Lock()
	defer g.life.Unlock()
	if !g.ran.IsZero() {
		return false
	}
	g.ran = time.Now()
	return true
}

func (g *Gossip) start(ctx context.Context, tasks *sync.WaitGroup) error {
	g.life.Lock()
	defer g.life.Unlock()
	g.createPubSub = g.starter(ctx, tasks)
	tasks.Go(func() { g.discoverer.run(ctx) })
	g.spawn = func(f func(context.Context)) { tasks.Go(func() { f(ctx) }) }
	for _, t := range g.topics {
		if err := t.attach(); err != nil {
			return fmt.Errorf("join topic %q: %w", t.name, err)
		}
	}
	close(g.started)
	return nil
}

// startPubSub starts gossipsub unless it runs. That waits for the first topic, because gossipsub opens streams to
// every peer, which a node without topics does not need. life is held.
func (g *Gossip) startPubSub() error {
	if g.pubsub != nil {
		return nil
	}
	ps, err := g.createPubSub()
	if err != nil {
		return fmt.Errorf("start gossipsub: %w", err)
	}
	g.pubsub, g.pubsubStarted = ps, time.Now()

	out := &batcher{pubsub: ps, turn: make(chan struct{}, 1)}
	g.batcher = out
	if g.spawn != nil {
		g.spawn(func(ctx context.Context) { g.announcer.run(ctx, out) })
		g.spawn(func(ctx context.Context) { g.announcer.runShortcuts(ctx, out) })
		g.spawn(func(ctx context.Context) { g.tracer.requester.run(ctx, out) })
	}
	return nil
}

// starter returns a function that creates pubsub on a goroutine of Run, and not on the caller's. pubsub's
// goroutines then inherit Run's pprof labels, by which profiles and traces tell the nodes of a process apart.
func (g *Gossip) starter(ctx context.Context, tasks *sync.WaitGroup) func() (*pubsub.PubSub, error) {
	type started struct {
		pubsub *pubsub.PubSub
		err    error
	}
	orders, results := make(chan struct{}), make(chan started)
	tasks.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-orders:
				ps, err := g.newPubSub(ctx)
				if err == nil {
					tasks.Go(func() { g.repairStreams(ctx) })
				}
				results <- started{ps, err}
			}
		}
	})
	return func() (*pubsub.PubSub, error) {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case orders <- struct{}{}:
			s := <-results
			return s.pubsub, s.err
		}
	}
}

func (g *Gossip) newPubSub(ctx context.Context) (*pubsub.PubSub, error) {
	return pubsub.NewGossipSub(ctx, g.streams,
		pubsub.WithGossipSubProtocols(g.protocols(), g.supports),
		pubsub.WithMessageSignaturePolicy(pubsub.StrictSign),
		pubsub.WithMaxMessageSize(PlainSizeMax+envelopeSizeMax),
		pubsub.WithMaxControlMessageSize(frameSizeMax),
		pubsub.WithPeerOutboundQueueSize(queueMax),
		pubsub.WithValidateQueueSize(queueMax),
		pubsub.WithValidateThrottle(TopicsMax*validationsMax), // a slow Validator must not stop other topics
		pubsub.WithSubscriptionFilter(g.tracer),
		pubsub.WithAppSpecificRpcInspector(g.inspect),
		pubsub.WithRawTracer(g.tracer),
		pubsub.WithGossipSubParams(meshParams()),
		pubsub.WithPeerScore(peerScore(g.o.Score), scoreThresholds()),
		pubsub.WithPeerGater(pubsub.DefaultPeerGaterParams()),
		pubsub.WithFloodPublish(true), // as far as flood.go allows
		pubsub.WithLogger(g.o.Logger),
		pubsub.WithRPCLogger(g.o.Logger),
	)
}

// inspect sees each incoming RPC before pubsub does.
func (g *Gossip) inspect(from peer.ID, rpc *pubsub.RPC) error {
	g.shutouts.filter(from, rpc)
	if len(rpc.GetControl().GetIwant()) > 0 {
		g.tracer.noteRequest(from)
	}
	for _, announcement := range rpc.GetControl().GetIhave() {
		g.announcer.addHolder(from, announcement)
	}
	g.dropRestartEffects(from, rpc)
	if rpc.Control != nil {
		g.takePlainAnnouncements(from, rpc.Control)
	}
	return nil
}

// resetStreams resets pubsub's streams and refuses new ones. Their readers would otherwise live as long
// as the connections.
func (g *Gossip) resetStreams() {
	for _, id := range g.protocols() {
		g.host.RemoveStreamHandler(id)
	}
	for _, c := range g.host.Network().Conns() {
		for _, s := range c.GetStreams() {
			if slices.Contains(g.protocols(), s.Protocol()) {
				_ = s.Reset() // the peer may have closed it already
			}
		}
	}
}

func (g *Gossip) protocols() []protocol.ID {
	if g.o.Protocol != "" {
		return []protocol.ID{g.o.Protocol}
	}
	return pubsub.GossipSubDefaultProtocols
}

// supports gives Options.Protocol the features of gossipsub 1.2.
func (g *Gossip) supports(feature pubsub.GossipSubFeature, id protocol.ID) bool {
	if g.o.Protocol != "" {
		id = pubsub.GossipSubID_v12
	}
	return pubsub.GossipSubDefaultFeatures(feature, id)
}

// Stats is a snapshot of the counters since New.
type Stats struct {
	Topics      int    `json:"topics"`      // topics joined
	Peers       int    `json:"peers"`       // peers that speak gossipsub
	Links       int    `json:"links"`       // mesh peers, summed over topics
	Delivered   uint64 `json:"delivered"`   // valid new messages, including own ones
	Duplicate   uint64 `json:"duplicate"`   // messages seen before
	Rejected    uint64 `json:"rejected"`    // messages with an invalid signature, size or content
	Undelivered uint64 `json:"undelivered"` // messages dropped because a subscriber or Validator was slow
	Unsent      uint64 `json:"unsent"`      // RPCs dropped because a peer was slow, or a topic too busy
}

// Stats may be called at any time.
func (g *Gossip) Stats() Stats {
	if !g.usable() {
		return Stats{}
	}
	s := g.tracer.stats()
	g.life.Lock()
	defer g.life.Unlock()
	for _, t := range g.topics {
		if t.users > 0 {
			s.Topics++
		}
	}
	return s
}

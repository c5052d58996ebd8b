package dht

import (
	"context"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p-kad-dht/provider"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/dht/prompt"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

const (
	// sweepWorkers is how many regions are reprovided at once. The sweep has a whole day, and few
	// workers keep its memory small.
	sweepWorkers = 2
	// sweepDelay is how long the DHT runs before the sweep begins, so that a short-lived process does not begin
	// one. Nothing is lost: the sweep keeps its schedule on disk.
	sweepDelay = time.Minute
	// sweepDelayFirstRun replaces sweepDelay for a node that has nothing to reprovide for hours. The reprovider
	// begins with lookups to estimate the network's size, and joining comes first.
	sweepDelayFirstRun = 10 * time.Minute
	// sweepConnsMax is how many connections one worker may open.
	sweepConnsMax = 10
)

// scheduler is the part of the reprovider that the rest of the package uses.
type scheduler interface {
	AddToSchedule(hashes ...multihash.Multihash) error
}

// sweep runs the stock reprovider, which walks the key space once per interval, region by region, and sends all the
// records of a region together.
//
// Only its schedule is used. It reads the keys from the journal, and does not make the first provide of a key: its
// queue of new keys lives in memory, is cleared when the node was offline for long, and is saved only by a clean
// stop, so a crash would leave keys unprovided for a day.
//
// firstRun means that nothing was provided before this run. No record is overdue then, so the reprovider skips its
// initial reprovide of all keys.
func (d *DHT) sweep(ctx context.Context, c *core, firstRun bool) {
	wait := sweepDelay
	if firstRun {
		wait = sweepDelayFirstRun
	}
	if !backoff.Sleep(ctx, min(wait, d.o.ReprovideInterval)) {
		return
	}
	select { // a node that provides nothing has no need to know the network's size
	case <-ctx.Done():
		return
	case <-d.journal.used:
	}
	// The reprovider's timers stand still while the machine sleeps. A restarted one reads each region's last
	// reprovide time, and sends the overdue records.
	for resume := true; ctx.Err() == nil; firstRun = false {
		began := time.Now()
		stop, err := d.startSweeper(c, firstRun, resume)
		if err != nil {
			// Searches and new provides continue, but earlier records will expire.
			d.log.Error("start reprovider", "error", err)
			return
		}
		resume = awaitJump(ctx, began) != setBack // after a step back, the saved times make old records look new
		stop()
	}
}

// startSweeper starts the reprovider, and returns a function that stops it.
func (d *DHT) startSweeper(c *core, firstRun, resume bool) (stop func(), err error) {
	paced := d.newPacedSweep(c, firstRun)
	router := prompt.New(paced)
	s, err := newSweeper(d, c, router, paced, firstRun, resume)
	if err != nil {
		return nil, err
	}
	d.setSweeper(s)
	return func() {
		d.setSweeper(nil)
		router.Settle()
		if err := s.Close(); err != nil {
			d.log.Warn("stop reprovider", "error", err)
		}
	}, nil
}

// newSweeper is not a method of DHT, or every package that imports this one would compile the generic
// types inside its result again, which takes a second each.
func newSweeper(d *DHT, c *core, r *prompt.Router, sender pacedSweep, firstRun, resume bool) (*provider.SweepingProvider, error) {
	return provider.New(
		provider.WithHost(d.host),
		provider.WithRouter(r),
		provider.WithMessageSender(sender),
		provider.WithSendProviderRecordTimeout(pacedTimeMax), // the messageSender limits the sending itself
		provider.WithSelfAddrs(c.FilteredAddrs),
		provider.WithAddLocalRecord(func(ctx context.Context, h multihash.Multihash) error {
			return c.ProviderStore().AddProvider(ctx, h, peer.AddrInfo{ID: d.host.ID()})
		}),
		provider.WithKeystore(journalKeys{d.journal}),
		provider.WithDatastore(d.sweepData),
		provider.WithReprovideInterval(d.o.ReprovideInterval),
		provider.WithSkipBootstrapReprovide(firstRun),
		provider.WithResumeCycle(resume),
		provider.WithReplicationFactor(replicas),
		provider.WithMaxWorkers(sweepWorkers),
		provider.WithDedicatedPeriodicWorkers(1),
		provider.WithDedicatedBurstWorkers(1),
		provider.WithMaxProvideConnsPerWorker(sweepConnsMax),
	)
}

func (d *DHT) setSweeper(s scheduler) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sweeper = s
}

// schedule passes the reprovider the keys that the journal has marked as done. The reprovider ignores them until it
// has estimated the network's size, and then reads the whole journal.
func (d *DHT) schedule(sent []entry) {
	d.mu.Lock()
	s := d.sweeper
	d.mu.Unlock()
	if s == nil {
		return
	}
	hashes := make([]multihash.Multihash, len(sent))
	for i, e := range sent {
		hashes[i] = e.hash
	}
	if err := s.AddToSchedule(hashes...); err != nil {
		d.log.Warn("schedule reprovide", "count", len(sent), "error", err)
	}
}

// uncancelled is a datastore for the reprovider, whose Close cancels its
// context before it saves its state through it.
type uncancelled struct{ ds.Batching }

func (u uncancelled) Get(ctx context.Context, k ds.Key) ([]byte, error) {
	return u.Batching.Get(context.WithoutCancel(ctx), k)
}

func (u uncancelled) Has(ctx context.Context, k ds.Key) (bool, error) {
	return u.Batching.Has(context.WithoutCancel(ctx), k)
}

func (u uncancelled) GetSize(ctx context.Context, k ds.Key) (int, error) {
	return u.Batching.GetSize(context.WithoutCancel(ctx), k)
}

func (u uncancelled) Query(ctx context.Context, q query.Query) (query.Results, error) {
	return u.Batching.Query(context.WithoutCancel(ctx), q)
}

func (u uncancelled) Put(ctx context.Context, k ds.Key, value []byte) error {
	return u.Batching.Put(context.WithoutCancel(ctx), k, value)
}

func (u uncancelled) Delete(ctx context.Context, k ds.Key) error {
	return u.Batching.Delete(context.WithoutCancel(ctx), k)
}

func (u uncancelled) Sync(ctx context.Context, k ds.Key) error {
	return u.Batching.Sync(context.WithoutCancel(ctx), k)
}

func (u uncancelled) Batch(ctx context.Context) (ds.Batch, error) {
	b, err := u.Batching.Batch(context.WithoutCancel(ctx))
	return uncancelledBatch{b}, err
}

type uncancelledBatch struct{ ds.Batch }

func (u uncancelledBatch) Put(ctx context.Context, k ds.Key, value []byte) error {
	return u.Batch.Put(context.WithoutCancel(ctx), k, value)
}

func (u uncancelledBatch) Delete(ctx context.Context, k ds.Key) error {
	return u.Batch.Delete(context.WithoutCancel(ctx), k)
}

func (u uncancelledBatch) Commit(ctx context.Context) error {
	return u.Batch.Commit(context.WithoutCancel(ctx))
}

const (
	// regionDials is about how many dials the lookups and the records of one region take.
	regionDials = 100
	// catchUpTime is how long the reprovider runs unpaced after the node was off or asleep, since records may have
	// expired meanwhile.
	catchUpTime = 10 * time.Minute
)

// pacedSweep is the reprovider's router and message sender. It paces lookups and records, unless that
// would let records expire.
type pacedSweep struct {
	pb.MessageSender
	lookups sweepLookups
	from    time.Time     // nothing is paced before
	turn    chan struct{} // holds a token while a paced lookup runs
}

func (d *DHT) newPacedSweep(c *core, firstRun bool) pacedSweep {
	s := pacedSweep{MessageSender: c.MessageSender(), lookups: sweepLookups{d, c}, turn: make(chan struct{}, 1)}
	if !firstRun {
		s.from = time.Now().Add(catchUpTime)
	}
	return s
}

// pace returns an Unhurried context if a paced cycle takes at most half of the reprovide interval.
func (s pacedSweep) pace(ctx context.Context) context.Context {
	d := s.lookups.d
	provided, _ := d.journal.sizes()
	regions := min(provided, 1+d.networkSize(s.lookups.c)/replicas)
	if time.Now().Before(s.from) || regions > int(d.o.ReprovideInterval/2/(regionDials*dialGap)) {
		return ctx
	}
	return Unhurried(ctx)
}

// GetClosestPeers runs paced lookups one at a time. Concurrent ones would be so slow that the addresses they learn
// expire before they are dialled.
func (s pacedSweep) GetClosestPeers(ctx context.Context, key string) ([]peer.ID, error) {
	ctx = s.pace(ctx)
	if !s.lookups.d.pacer.paces(ctx) {
		return s.lookups.GetClosestPeers(ctx, key)
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return s.lookups.GetClosestPeers(ctx, key)
}

// SendMessage implements pb.MessageSender.
func (s pacedSweep) SendMessage(ctx context.Context, p peer.ID, m *pb.Message) error {
	return s.MessageSender.SendMessage(s.pace(ctx), p, m)
}

package dht

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p-kad-dht/amino"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

const (
	// replicas is how many peers are asked to keep each record.
	replicas = amino.DefaultBucketSize
	// reuseMin is how many of a key's nearest peers a lookup for another key must have proven for its
	// result to be reused.
	reuseMin = replicas / 2
	// provideWorkers is how many lookups for providing run at once. Fresh CIDs and the backlog each have that many.
	provideWorkers = 4
	// failuresMax is how many failures in a row make a worker leave the rest for
	// the next attempt.
	failuresMax = 4
	// batchMax is how many records are sent before the journal marks them as done.
	batchMax = 1024

	provideTimeout = 2 * time.Minute // one lookup
)

// errNoAddrs means that a provider record would be useless, since no peer could dial this node.
var errNoAddrs = errors.New("this node has no address to advertise")

// errTooFewAccepted means that an attempt to provide has failed and will be retried.
var errTooFewAccepted = errors.New("fewer than half of the closest peers accepted the provider record")

// Provide advertises this node as a provider of the CIDs. It returns once they are durably in
// the journal. Provider records are published in the background as soon as there are peers, and
// renewed before they expire.
func (d *DHT) Provide(ctx context.Context, cids ...cid.Cid) error {
	for _, d := range d.all() {
		if err := d.promises().Provide(ctx, cids...); err != nil {
			return err
		}
		d.fresh.add(hashesOf(cids))
	}
	return nil
}

// Unprovide durably removes the CIDs from the journal. Published provider records, including
// this node's own copies, expire within 48 hours.
func (d *DHT) Unprovide(ctx context.Context, cids ...cid.Cid) error {
	for _, d := range d.all() {
		for _, h := range hashesOf(cids) {
			d.crowded.note(h, false)
		}
		if err := d.promises().Unprovide(ctx, cids...); err != nil {
			return err
		}
	}
	return nil
}

// Reconcile aligns the journal with the stored blocks: see [Promises.Reconcile].
func (d *DHT) Reconcile(ctx context.Context, wanted []cid.Cid, here Here) error {
	defer notify.Send(d.fresh.backlog)
	return errors.Join(d.promises().Reconcile(ctx, wanted, here), d.copyJournalToLAN(ctx))
}

// Prune removes CIDs from the journal if their blocks are gone: see [Promises.Prune].
func (d *DHT) Prune(ctx context.Context, cids []cid.Cid, here Here) (err error) {
	for _, d := range d.all() {
		err = errors.Join(err, d.promises().Prune(ctx, cids, here))
	}
	return err
}

func (d *DHT) promises() Promises { return Promises{d.journal} }

// hashesOf returns the multihashes of the CIDs. It drops undefined CIDs, and identity CIDs, which need no provider.
func hashesOf(cids []cid.Cid) []multihash.Multihash {
	hashes := make([]multihash.Multihash, 0, len(cids))
	for _, c := range cids {
		if c.Defined() && c.Prefix().MhType != multihash.IDENTITY {
			hashes = append(hashes, c.Hash())
		}
	}
	return hashes
}

// item is a multihash with its place in the key space.
type item struct {
	hash multihash.Multihash // as in the journal
	name multihash.Multihash // the key of its record; see publishedAs
	key  keyspace.Key        // of name
}

func (d *DHT) itemOf(ctx context.Context, h multihash.Multihash) item {
	name := d.publishedAs(ctx, h)
	return item{h, name, keyspace.Of(name)}
}

func (it item) isBlinded() bool { return !bytes.Equal(it.name, it.hash) }

// sortedItems sorts hashes by key, so that one lookup serves many neighbours.
func (d *DHT) sortedItems(ctx context.Context, hashes []multihash.Multihash) []item {
	items := make([]item, len(hashes))
	for i, h := range hashes {
		items[i] = d.itemOf(ctx, h)
	}
	slices.SortFunc(items, func(a, b item) int { return keyspace.Compare(a.key, b.key) })
	return items
}

// provideAll is provideSorted with several workers.
func (d *DHT) provideAll(ctx context.Context, c *core, items []item) int {
	share := max(1, (len(items)+provideWorkers-1)/provideWorkers)
	var done atomic.Int64
	var tasks sync.WaitGroup
	for part := range slices.Chunk(items, share) {
		tasks.Go(func() { done.Add(int64(d.provideSorted(ctx, c, part))) })
	}
	tasks.Wait()
	return int(done.Load())
}

// provideSorted tries each item at most once, and returns how many succeeded. It reuses a lookup for as long as that
// covers the next keys.
func (d *DHT) provideSorted(ctx context.Context, c *core, items []item) (done int) {
	var near recipients
	for failures := 0; len(items) > 0 && failures < failuresMax; {
		tried, sent, err := d.provideBatch(ctx, c, &near, items)
		d.finish(ctx, c, sent)
		done += len(sent)
		if ctx.Err() != nil {
			break
		}
		if len(sent) > 0 {
			failures = 0
		}
		if err != nil {
			d.log.Debug("provide", "hash", items[0].hash.B58String(), "count", tried-len(sent), "error", err)
			d.counts.failed.Add(uint64(tried - len(sent)))
			failures++
			near = recipients{}
		}
		items = items[tried:]
	}
	return done
}

// provideBatch publishes the first item, with those after it that have the same recipients. It replaces near if
// necessary. It returns how many items it has tried, and the ones that enough peers have confirmed.
func (d *DHT) provideBatch(ctx context.Context, c *core, near *recipients, items []item) (tried int, sent []entry, err error) {
	// The node stores its own records too, for the peers that ask it directly. The first does not wait for the lookup.
	// A peer that asks by the multihash of a blinded record knows it already.
	store := func(it item) error {
		self := peer.AddrInfo{ID: d.host.ID()}
		if err := c.ProviderStore().AddProvider(ctx, it.name, self); err != nil || !it.isBlinded() {
			return err
		}
		return c.ProviderStore().AddProvider(ctx, it.hash, self)
	}
	if err := store(items[0]); err != nil {
		return 1, nil, err
	}
	if !near.covers(items[0].key) {
		if *near, err = d.findRecipients(ctx, c, items); err != nil {
			return 1, nil, err
		}
	}
	for tried = 1; tried < min(len(items), batchMax) && near.covers(items[tried].key); tried++ {
		if err := store(items[tried]); err != nil {
			return tried, nil, err
		}
	}
	for _, it := range items[:tried] {
		d.crowded.note(it.hash, near.crowded != nil)
	}
	sent, err = d.send(ctx, c, near, items[:tried])
	d.confide(ctx, c, near, items[:tried])
	return tried, sent, err
}

// finish notes confirmed records in the journal, even when the DHT is stopping.
func (d *DHT) finish(ctx context.Context, c *core, sent []entry) {
	if err := d.journal.finish(context.WithoutCancel(ctx), sent); err != nil {
		d.log.Warn("journal published provider records", "count", len(sent), "error", err)
	}
	possible := min(c.RoutingTable().Size(), replicas)
	if slices.ContainsFunc(sent, func(e entry) bool { return 2*e.reach <= possible }) {
		d.underReplicated.Store(true)
	}
	d.counts.provided.Add(uint64(len(sent)))
}

// ProvideNew is like Provide but skips CIDs already in the journal, so calling it at each start
// republishes nothing.
func (d *DHT) ProvideNew(ctx context.Context, cids ...cid.Cid) error {
	for _, d := range d.all() {
		missing, err := d.journal.missing(ctx, hashesOf(cids))
		if err != nil {
			return fmt.Errorf("read provider journal: %w", err)
		}
		if err := d.journal.add(ctx, missing); err != nil {
			return fmt.Errorf("journal %d provided CIDs: %w", len(missing), err)
		}
		if len(missing) > 0 {
			d.fresh.add(missing)
		}
	}
	return nil
}

// Provided reports whether this node provides c, and when its provider record was last
// published; the time is zero before that.
func (d *DHT) Provided(ctx context.Context, c cid.Cid) (at time.Time, journalled bool, err error) {
	d, k := d.primary(), keyspace.Of(c.Hash())
	value, err := d.journal.store.Get(ctx, doneKey(k))
	if err == nil {
		e, err := decodeDone(doneKey(k).String(), value)
		return e.at, true, err
	}
	if errors.Is(err, ds.ErrNotFound) {
		journalled, err = d.journal.store.Has(ctx, todoKey(k))
	}
	if err != nil {
		return time.Time{}, false, fmt.Errorf("read provider journal: %w", err)
	}
	return time.Time{}, journalled, nil
}

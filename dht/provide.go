package dht

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p-kad-dht/amino"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/dht/keyspace"
	"github.com/p2pnode/p2pnode/internal/base/notify"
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
	// finishedMax is how many records are sent before the peers confirm them and the journal marks them as done.
	finishedMax = 128

	provideTimeout = 2 * time.Minute  // one lookup
	sendTimeout    = 10 * time.Second // one record
)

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

// provideAll tries every hash once and returns how many succeeded. It sorts them by key, so that one lookup serves
// many neighbours.
func (d *DHT) provideAll(ctx context.Context, c *core, hashes []multihash.Multihash) int {
	work := make([]item, len(hashes))
	for i, h := range hashes {
		work[i] = item{h, keyspace.Of(h)}
	}
	slices.SortFunc(work, func(a, b item) int { return keyspace.Compare(a.key, b.key) })
	work = slices.CompactFunc(work, func(a, b item) bool { return a.key == b.key })

	share := max(1, (len(work)+provideWorkers-1)/provideWorkers)
	var done [provideWorkers]int
	var tasks sync.WaitGroup
	for i := 0; i*share < len(work); i++ {
		part := work[i*share : min(len(work), (i+1)*share)]
		tasks.Go(func() { done[i] = d.provideSorted(ctx, c, part) })
	}
	tasks.Wait()
	total := len(hashes) - len(work)
	for _, n := range done {
		total += n
	}
	return total
}

type item struct {
	hash multihash.Multihash
	key  keyspace.Key
}

// provideSorted provides items that are sorted by key, and returns how many succeeded.
func (d *DHT) provideSorted(ctx context.Context, c *core, items []item) int {
	r := provideRun{dht: d, core: c}
	failures := 0
	for _, it := range items {
		err := r.provide(ctx, it)
		if err == nil {
			failures = 0
			continue
		}
		if ctx.Err() != nil {
			break
		}
		d.log.Debug("provide", "hash", it.hash.B58String(), "error", err)
		d.counts.failed.Add(1)
		failures++
		if failures == failuresMax {
			break
		}
	}
	r.flush(ctx)
	r.near.close()
	return r.done
}

// provideRun sends the records of neighbouring keys, and reuses a lookup for as long as it covers them.
type provideRun struct {
	dht  *DHT
	core *core
	near recipients
	sent []entry // to the peers of near, and not yet confirmed
	done int     // records confirmed
}

// provide sends one record. It counts as provided only after a flush.
func (r *provideRun) provide(ctx context.Context, it item) (err error) {
	// The node stores its own record too, for the peers that ask it directly.
	self := peer.AddrInfo{ID: r.dht.host.ID(), Addrs: r.core.FilteredAddrs()}
	if err := r.core.ProviderStore().AddProvider(ctx, it.hash, self); err != nil {
		return err
	}
	if !r.near.covers(it.key) {
		r.flush(ctx)
		r.near.close()
		if r.near, err = r.dht.findRecipients(ctx, r.core, it); err != nil {
			return err
		}
	}
	r.dht.crowded.note(it.hash, r.near.crowded != nil)
	reach, err := r.near.send(ctx, it, self)
	if err != nil {
		return err
	}
	r.sent = append(r.sent, entry{hash: it.hash, at: time.Now(), reach: reach})
	if len(r.sent) == finishedMax {
		r.flush(ctx)
	}
	return nil
}

// flush has the peers confirm the records sent so far, and notes them in the journal. If too few
// confirm, the records stay in the backlog.
func (r *provideRun) flush(ctx context.Context) {
	d, sent := r.dht, r.sent
	if len(sent) == 0 {
		return
	}
	r.sent = sent[:0]
	took := r.near.confirm(ctx, sent[len(sent)-1].hash)
	if tooFew(took, len(r.near.peers)) {
		d.log.Debug("provide", "count", len(sent), "error", fmt.Errorf("%w: %d of %d responded", errTooFewAccepted, took, len(r.near.peers)))
		d.counts.failed.Add(uint64(len(sent)))
		return
	}
	possible := min(r.core.RoutingTable().Size(), replicas)
	for i := range sent {
		sent[i].reach = min(sent[i].reach, took)
		if 2*sent[i].reach <= possible {
			d.underReplicated.Store(true)
		}
	}
	d.finish(ctx, sent)
	r.done += len(sent)
}

func (d *DHT) finish(ctx context.Context, sent []entry) {
	defer d.counts.provided.Add(uint64(len(sent)))
	// Sent records are journalled even when the DHT is stopping.
	if err := d.journal.finish(context.WithoutCancel(ctx), sent); err != nil {
		d.log.Warn("journal published provider records", "count", len(sent), "error", err)
		return
	}
	d.schedule(sent)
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

package labels

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	"github.com/multiformats/go-multihash"
)

// Labels are kept in pages, so that a thousand blocks cost one write. The key of a page is pagePrefix and its number
// in 16 hex digits; the value is an encoded Label followed by multihashes. A later page overrides an earlier one.
const (
	pagePrefix = "/private"
	// pageLabelsMax keeps a page at 140 kB, well within a transaction.
	pageLabelsMax = 4096
)

func (l *Labels) load(ctx context.Context) error {
	q := query.Query{Prefix: pagePrefix, Orders: []query.Order{query.OrderByKey{}}}
	for page, err := range ds.QueryIter(ctx, l.o.State, q) {
		if err == nil {
			var number uint64
			number, err = strconv.ParseUint(ds.RawKey(page.Key).BaseNamespace(), 16, 64)
			l.summary.LastPage = max(l.summary.LastPage, number)
		}
		if err == nil {
			err = l.apply(page.Value)
		}
		if err != nil {
			return fmt.Errorf("read labels of private blocks: %w", err)
		}
	}
	return nil
}

func (l *Labels) apply(page []byte) error {
	if len(page) < len(Scope{}) {
		return errors.New("truncated label page")
	}
	s := Scope(page)
	var hashes []string
	for rest := page[len(s):]; len(rest) > 0; {
		size, hash, err := multihash.MHFromBytes(rest)
		if err != nil {
			return err
		}
		rest, hashes = rest[size:], append(hashes, string(hash))
	}
	l.indexAll(s.Label(), hashes)
	return nil
}

// saveFor calls Save if one of the blocks has an unsaved label.
func (l *Labels) saveFor(ctx context.Context, cids []cid.Cid) error {
	l.mu.RLock()
	needed := len(l.unsaved) > 0 && slices.ContainsFunc(cids, func(c cid.Cid) bool {
		_, unsaved := l.unsaved[string(c.Hash())]
		return unsaved
	})
	l.mu.RUnlock()
	if !needed {
		return nil
	}
	return l.Save(ctx)
}

// Save returns when all labels are on disk.
func (l *Labels) Save(ctx context.Context) error {
	l.saving.Lock()
	defer l.saving.Unlock()
	changes := make(map[Label][]string)
	l.mu.RLock()
	for hash, label := range l.unsaved {
		changes[label] = append(changes[label], hash)
	}
	l.mu.RUnlock()
	if err := l.write(ctx, changes); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for label, hashes := range changes {
		for _, hash := range hashes {
			if l.unsaved[hash] == label {
				delete(l.unsaved, hash)
			}
		}
	}
	if len(l.unsaved) == 0 {
		l.unsaved = make(map[string]Label) // a cleared map would keep its peak size, and stay as slow to list
	}
	return nil
}

// write appends pages. It is called with saving held.
func (l *Labels) write(ctx context.Context, labels map[Label][]string) error {
	for label, hashes := range labels {
		encoded := label.encode()
		slices.Sort(hashes) // so that the index is read and written in its own order
		for chunk := range slices.Chunk(hashes, pageLabelsMax) {
			page := slices.Clone(encoded[:])
			for _, hash := range chunk {
				page = append(page, hash...)
			}
			if err := l.o.State.Put(ctx, l.nextPage(), page); err != nil {
				return fmt.Errorf("label private blocks: %w", err)
			}
			l.mu.Lock()
			l.indexAll(label, chunk)
			l.mu.Unlock()
		}
	}
	return nil
}

// nextPage uses the clock, which keeps a number from being used again after all pages were removed.
func (l *Labels) nextPage() ds.Key {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.summary.LastPage = max(l.summary.LastPage+1, uint64(max(time.Now().UnixNano(), 0)))
	return ds.RawKey(fmt.Sprintf("%s/%016x", pagePrefix, l.summary.LastPage))
}

// rewrite replaces all pages by the labels in the index. The new pages are written first, and the old ones are removed
// oldest first, so a crash leaves too many labels at worst.
func (l *Labels) rewrite(ctx context.Context) error {
	l.saving.Lock()
	defer l.saving.Unlock()

	var old []ds.Key
	q := query.Query{Prefix: pagePrefix, KeysOnly: true, Orders: []query.Order{query.OrderByKey{}}}
	for page, err := range ds.QueryIter(ctx, l.o.State, q) {
		if err != nil {
			return err
		}
		old = append(old, ds.RawKey(page.Key))
	}

	all, err := l.byLabel(ctx)
	if err == nil {
		err = l.write(ctx, all)
	}
	if err != nil {
		return err
	}
	return l.deleteKeys(ctx, old)
}

// deleteKeys removes records of the state in the given order.
func (l *Labels) deleteKeys(ctx context.Context, all []ds.Key) error {
	for keys := range slices.Chunk(all, pageLabelsMax) {
		b, err := l.o.State.Batch(ctx)
		if err != nil {
			return err
		}
		for _, key := range keys {
			err = errors.Join(err, b.Delete(ctx, key))
		}
		if err := errors.Join(err, b.Commit(ctx)); err != nil {
			return err
		}
	}
	return nil
}

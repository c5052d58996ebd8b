package labels

import (
	"bytes"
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
// in 16 hex digits; the value is a Scope followed by multihashes. A later page overrides an earlier one.
const (
	pagePrefix = "/private"
	// pageLabelsMax keeps a page at 140 kB, well within a transaction.
	pageLabelsMax = 4096
)

// noLabel is the scope of a page that removes labels.
func noLabel() Scope { return Scope(bytes.Repeat([]byte{0xff}, len(Scope{}))) }

func (l *Labels) load(ctx context.Context) error {
	q := query.Query{Prefix: pagePrefix, Orders: []query.Order{query.OrderByKey{}}}
	for page, err := range ds.QueryIter(ctx, l.o.State, q) {
		if err == nil {
			l.lastPage, err = strconv.ParseUint(ds.RawKey(page.Key).BaseNamespace(), 16, 64)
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
	remove := s == noLabel()
	for rest := page[len(s):]; len(rest) > 0; {
		size, hash, err := multihash.MHFromBytes(rest)
		if err != nil {
			return err
		}
		if rest = rest[size:]; remove {
			delete(l.scopes, string(hash))
		} else {
			l.scopes[string(hash)] = s
		}
	}
	return nil
}

// saveFor is Save if one of the blocks needs it.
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
	changes := make(map[Scope][]string)
	l.mu.RLock()
	for hash := range l.unsaved {
		s := l.pageScope(hash)
		changes[s] = append(changes[s], hash)
	}
	l.mu.RUnlock()
	if err := l.write(ctx, changes); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for s, hashes := range changes {
		for _, hash := range hashes {
			if l.pageScope(hash) == s {
				delete(l.unsaved, hash)
			}
		}
	}
	return nil
}

// pageScope is called with mu held.
func (l *Labels) pageScope(hash string) Scope {
	if s, labelled := l.scopes[hash]; labelled {
		return s
	}
	return noLabel()
}

// write appends pages. It is called with saving held.
func (l *Labels) write(ctx context.Context, labels map[Scope][]string) error {
	for s, hashes := range labels {
		for chunk := range slices.Chunk(hashes, pageLabelsMax) {
			page := slices.Clone(s[:])
			for _, hash := range chunk {
				page = append(page, hash...)
			}
			// The clock keeps a number from being used again after all pages were removed.
			l.lastPage = max(l.lastPage+1, uint64(max(time.Now().UnixNano(), 0)))
			if err := l.o.State.Put(ctx, ds.RawKey(fmt.Sprintf("%s/%016x", pagePrefix, l.lastPage)), page); err != nil {
				return fmt.Errorf("label private blocks: %w", err)
			}
		}
	}
	return nil
}

// rewrite replaces all pages by the labels in memory. The new pages are written first, and the old ones are removed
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
	if err := l.write(ctx, l.byScope()); err != nil {
		return err
	}
	for keys := range slices.Chunk(old, pageLabelsMax) {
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

func (l *Labels) byScope() map[Scope][]string {
	l.mu.RLock()
	defer l.mu.RUnlock()
	all := make(map[Scope][]string)
	for hash, s := range l.scopes {
		all[s] = append(all[s], hash)
	}
	return all
}

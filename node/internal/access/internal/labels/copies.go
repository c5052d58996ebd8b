package labels

import (
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/node/internal/store/refcount"
)

// The store keeps equal bytes once, so a block may have come from a private source and from a public one. It then has a
// public copy: strangers read it like any cached block, until a collection drops the copy. The label stays, and still
// decides how the block's links are fetched.

const (
	// copyPrefix and a multihash in hex are the key of a public copy. Its value is empty.
	copyPrefix = "/publiccopies"
	// copiesMax keeps the public copies within 6 MB of memory. Each public read fetches a further block anew.
	copiesMax = 1 << 16
)

func copyKey(hash string) ds.Key {
	return ds.RawKey(copyPrefix + "/" + hex.EncodeToString([]byte(hash)))
}

func (l *Labels) loadCopies(ctx context.Context) error {
	l.copies = make(map[string]bool)
	for entry, err := range ds.QueryIter(ctx, l.o.State, query.Query{Prefix: copyPrefix, KeysOnly: true}) {
		if err != nil {
			return fmt.Errorf("read the public copies of private blocks: %w", err)
		}
		if hash, err := hex.DecodeString(ds.RawKey(entry.Key).BaseNamespace()); err == nil { // or the block stays hidden
			l.copies[string(hash)] = true
		}
	}
	return nil
}

func (l *Labels) hasPublicCopy(c cid.Cid) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.copies[string(c.Hash())]
}

// AddPublicCopy records that the bytes of a block have come from a public source. A label that no root or ticket needs,
// such as that of a restored cache, is removed instead. After an error the block may be hidden again.
func (l *Labels) AddPublicCopy(ctx context.Context, c cid.Cid) error {
	label := l.label(c)
	if label.isNone() || l.hasPublicCopy(c) {
		return nil
	}

	if l.isNeedless(ctx, c, label) {
		l.Reveal(c)
		l.o.Changed(ctx, nil)
		return l.Save(ctx)
	}

	hash := string(c.Hash())
	l.mu.Lock()
	full := len(l.copies) >= copiesMax
	if !full {
		l.copies[hash] = true
	}
	l.mu.Unlock()
	if full {
		return fmt.Errorf("%d private blocks have a public copy already", copiesMax)
	}
	l.o.Changed(ctx, nil)
	return l.o.State.Put(ctx, copyKey(hash), nil)
}

// isNeedless reports whether no ticket, add, share or private pin needs the label of a block. When in doubt, one does.
func (l *Labels) isNeedless(ctx context.Context, c cid.Cid, label Label) bool {
	fromNoTicket := label.isOwn() || label.Origin == Withheld
	if !fromNoTicket || l.inUse(Label{Origin: Added}) {
		return false
	}
	reached, err := l.mayBeReached(ctx, c, refcount.Ticketed)
	return !reached && err == nil
}

// DropPublicCopies hides the blocks with public copies again, except for pinned ones and those that keep chooses.
func (l *Labels) DropPublicCopies(ctx context.Context, keep func(cid.Cid) bool) error {
	l.mu.RLock()
	hashes := slices.Collect(maps.Keys(l.copies))
	l.mu.RUnlock()
	hashes = slices.DeleteFunc(hashes, func(hash string) bool { return keep(cidOf(hash)) || l.isPublic(cidOf(hash)) })
	if len(hashes) == 0 {
		return nil
	}

	var keys []ds.Key
	l.mu.Lock()
	for _, hash := range hashes {
		delete(l.copies, hash)
		keys = append(keys, copyKey(hash))
	}
	l.mu.Unlock()
	l.o.Changed(ctx, nil)

	if err := l.deleteKeys(ctx, keys); err != nil {
		return fmt.Errorf("drop the public copies of private blocks: %w", err)
	}
	return nil
}

// WithholdBelow hides the cached blocks below private nodes, except for pinned ones and those that keep chooses.
func (l *Labels) WithholdBelow(ctx context.Context, nodes []cid.Cid, keep func(cid.Cid) bool) error {
	if len(nodes) == 0 {
		return nil
	}
	if err := l.sync(ctx); err != nil {
		return err
	}
	isCached := func(c cid.Cid) bool {
		return l.label(c).isNone() && !keep(c) && !l.isPublic(c) && l.stored(ctx, c)
	}

	for _, node := range nodes {
		cached, err := l.below(ctx, node, isCached)
		if err != nil {
			return err
		}
		l.replace(cached, Label{Origin: Withheld}, Label.isNone)
		l.report(ctx, cached)
	}
	return l.Save(ctx)
}

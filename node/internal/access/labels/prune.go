package labels

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node/internal/store/refcount"
)

// Use keeps the labels of a scope from Prune until release is called. An add or a fetch holds it from before its
// first Claim until its blocks are stored.
func (l *Labels) Use(s Scope) (release func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.uses[s]++
	l.begun++
	return sync.OnceFunc(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.uses[s]--
		if l.uses[s] == 0 {
			delete(l.uses, s)
		}
	})
}

// Prune drops the labels of blocks that are neither stored nor reached by a share or pin. It returns the scopes of which no
// label is left.
//
// final reports whether every deleted block is gone for good; nothing is dropped otherwise. An attachment, and a scope that is
// resumable, keeps all its labels as long as one of its blocks is stored, since they name the rest of the download.
func (l *Labels) Prune(ctx context.Context, final func() bool, resumable func(Scope) bool) (emptied []Scope, err error) {
	if l.Empty() || !final() {
		return nil, nil
	}
	l.mu.RLock()
	begun := l.begun
	l.mu.RUnlock()
	saveErr := l.Save(ctx)
	all, err := l.byScope(ctx)
	if err := errors.Join(saveErr, err); err != nil {
		return nil, fmt.Errorf("drop labels of deleted blocks: %w", err)
	}
	var gone []string
	for s, hashes := range all {
		if l.inUse(s) {
			continue
		}
		missing, err := l.missing(ctx, hashes)
		if err != nil {
			return nil, fmt.Errorf("drop labels of deleted blocks: %w", err)
		}
		if len(missing) == len(hashes) {
			emptied = append(emptied, s)
		} else if s.isAttachment() || resumable(s) {
			continue
		}
		gone = append(gone, missing...)
	}
	gone = slices.DeleteFunc(gone, func(hash string) (reached bool) {
		if err == nil {
			reached, err = l.mayBeReached(ctx, cid.NewCidV1(cid.Raw, multihash.Multihash(hash)), refcount.Ticketed|refcount.Public)
		}
		return reached
	})
	if err != nil {
		return nil, fmt.Errorf("drop labels of deleted blocks: %w", err)
	}
	if len(gone) == 0 || !final() || !l.drop(gone, begun) {
		return nil, nil
	}
	if err := l.rewrite(ctx); err != nil {
		return nil, fmt.Errorf("drop labels of deleted blocks: %w", err)
	}
	return emptied, nil
}

func (l *Labels) inUse(s Scope) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.uses[s] > 0
}

func (l *Labels) missing(ctx context.Context, hashes []string) (missing []string, err error) {
	for _, hash := range hashes {
		c := cid.NewCidV1(cid.Raw, multihash.Multihash(hash))
		if _, err := l.o.Store.Size(ctx, c); errors.Is(err, block.ErrNotFound) || block.Check(c) != nil {
			missing = append(missing, hash)
		} else if err != nil {
			return nil, err
		}
	}
	return missing, nil
}

// drop removes labels from the index, unless an add or a fetch has begun meanwhile, which may bring their blocks back.
func (l *Labels) drop(hashes []string, begun uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.begun != begun {
		return false
	}
	l.indexAll(noLabel(), hashes)
	return true
}

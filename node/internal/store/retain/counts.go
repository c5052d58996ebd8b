package retain

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/node/internal/store/refcount"
)

// Counts returns the index of the roots that reach each block.
func (k *Collector) Counts() *refcount.Index { return k.counts }

// countedRoots is the root sets as a refcount.Source.
type countedRoots struct{ *Collector }

func recordID(set RootSet, key cid.Cid) string { return set.Kind() + "/" + key.KeyString() }

func (r Root) counted(set RootSet) refcount.Root {
	class := refcount.Whole
	if r.Partial {
		class = refcount.Partial
	}
	if r.Audience == Everyone {
		class |= refcount.Public
	}
	if r.Audience == Everyone && slices.Contains(r.Advertise, r.Cid) {
		class |= refcount.Published
	}
	if r.Audience == TicketHolders || r.MayTurnPrivate {
		class |= refcount.Ticketed
	}
	return refcount.Root{ID: recordID(set, cmp.Or(r.Key, r.Cid)), Cid: r.Cid, Class: class}
}

func (k countedRoots) Watched(ctx context.Context) ([]refcount.Root, error) { return k.list(ctx, true) }

func (k countedRoots) Unwatched(ctx context.Context) ([]refcount.Root, error) {
	return k.list(ctx, false)
}

func (k countedRoots) list(ctx context.Context, watched bool) (list []refcount.Root, _ error) {
	for _, set := range k.sets {
		if _, is := set.(WatchedSet); is != watched {
			continue
		}
		roots, err := set.Roots(ctx)
		if err != nil {
			return nil, err
		}
		for _, r := range roots {
			list = append(list, r.counted(set))
		}
	}
	return list, nil
}

func (k countedRoots) Lookup(ctx context.Context, id string) (refcount.Root, error) {
	kind, key, _ := strings.Cut(id, "/")
	set := k.sets[slices.IndexFunc(k.sets, func(set RootSet) bool { return set.Kind() == kind })].(WatchedSet)
	c, _ := cid.Cast([]byte(key)) // recordID has written it
	r, err := set.Root(ctx, c)
	if errors.Is(err, ErrNotKept) {
		return refcount.Root{ID: id}, nil
	}
	return r.counted(set), err
}

package keep

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// dismissalTime is how long a member tries to notify a keeper of its removal. Such a keeper is often gone for good.
const dismissalTime = 30 * 24 * time.Hour

// prunedMax is how many records one write removes.
const prunedMax = 512

// Notice is a message that a member owes to one keeper of a document.
type Notice struct {
	Doc    commit.ID     `json:"-"`
	Keeper commit.Author `json:"keeper"`
	Kind   Kind          `json:"kind,omitempty"` // Inquire, Offer, Dismiss, or 0 once it is delivered
	Since  time.Time     `json:"since"`
	// Addrs, separated by spaces, belong to the kind Inquire: the keeper has no grant yet, since its card is unknown.
	Addrs string `json:"addrs,omitempty"`
}

// Notices is a member's durable list of the keepers that have not heard of their grant or removal yet. It is safe for
// concurrent use.
type Notices struct {
	store ds.Batching

	writing sync.Mutex // held across a write, so that the disk sees changes in order
	mu      sync.Mutex // guards the following
	docs    map[commit.ID][]Notice
	owing   map[commit.ID]bool // the documents with a notice that is not delivered
}

// OpenNotices reads the notices in store.
func OpenNotices(ctx context.Context, store ds.Batching) (*Notices, error) {
	n := &Notices{store: store, docs: make(map[commit.ID][]Notice), owing: make(map[commit.ID]bool)}
	return n, each(ctx, store, noticesPrefix, func(doc commit.ID, _ string, list []Notice) {
		for i := range list {
			list[i].Doc = doc
		}
		n.set(doc, list)
	})
}

// set changes a document's notices in memory.
func (n *Notices) set(doc commit.ID, list []Notice) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.docs[doc] = list
	if len(list) == 0 {
		delete(n.docs, doc)
	}

	if slices.ContainsFunc(list, func(x Notice) bool { return x.Kind != 0 }) {
		n.owing[doc] = true
		return
	}
	delete(n.owing, doc)
	if len(n.owing) == 0 { // a map that was large stays slow to walk
		n.owing = make(map[commit.ID]bool)
	}
}

// Due returns the notices that are not delivered. It does not look at the others.
func (n *Notices) Due() (due []Notice) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for doc := range n.owing {
		for _, x := range n.docs[doc] {
			if x.Kind != 0 {
				due = append(due, x)
			}
		}
	}
	return due
}

// Expired reports whether a notice is no longer worth delivering.
func (x Notice) Expired(now time.Time) bool {
	return x.Kind == Dismiss && now.Sub(x.Since) > dismissalTime
}

// Set records a document's current keepers: a new one is due an offer, and a former one a dismissal. It calls keepers
// in the order of the writes, so the last write has the latest list.
func (n *Notices) Set(ctx context.Context, doc commit.ID, now time.Time, keepers func() []commit.Author) error {
	return n.change(ctx, doc, func(list []Notice) []Notice {
		current := keepers()
		for i, x := range list {
			granted := x.Kind != Dismiss && x.Kind != Inquire
			if keeps := slices.Contains(current, x.Keeper); keeps && !granted {
				list[i].Kind, list[i].Since = Offer, now
			} else if !keeps && granted {
				list[i].Kind, list[i].Since = Dismiss, now
			}
		}
		for _, k := range current {
			if !slices.ContainsFunc(list, func(x Notice) bool { return x.Keeper == k }) {
				list = append(list, Notice{Doc: doc, Keeper: k, Kind: Offer, Since: now})
			}
		}
		return list
	})
}

// Add records a notice, unless its keeper is a current one.
func (n *Notices) Add(ctx context.Context, x Notice) error {
	return n.change(ctx, x.Doc, func(list []Notice) []Notice {
		switch i := slices.IndexFunc(list, func(o Notice) bool { return o.Keeper == x.Keeper }); {
		case i < 0:
			return append(list, x)
		case list[i].Kind == Dismiss || list[i].Kind == Inquire:
			list[i] = x
		}
		return list
	})
}

// Inquiries returns the notices for a document's keepers that have no grant yet.
func (n *Notices) Inquiries(doc commit.ID) []Notice {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(n.docs[doc]), func(x Notice) bool { return x.Kind != Inquire })
}

// Repeat makes the offer to a keeper due again. It ignores any other device.
func (n *Notices) Repeat(ctx context.Context, doc commit.ID, keeper commit.Author) error {
	return n.change(ctx, doc, func(list []Notice) []Notice {
		if i := slices.IndexFunc(list, func(x Notice) bool { return x.Keeper == keeper && x.Kind == 0 }); i >= 0 {
			list[i].Kind = Offer
		}
		return list
	})
}

// Done records that a notice was delivered, unless another has replaced it.
func (n *Notices) Done(ctx context.Context, x Notice) error {
	return n.change(ctx, x.Doc, func(list []Notice) []Notice {
		i := slices.Index(list, x)
		switch {
		case i >= 0 && x.Kind != Offer:
			return slices.Delete(list, i, i+1)
		case i >= 0:
			list[i].Kind = 0
		}
		return list
	})
}

// Prune removes the records of the documents that are gone.
func (n *Notices) Prune(ctx context.Context, gone func(commit.ID) bool) error {
	n.mu.Lock()
	docs := slices.Collect(maps.Keys(n.docs))
	n.mu.Unlock()
	docs = slices.DeleteFunc(docs, func(doc commit.ID) bool { return !gone(doc) })
	for part := range slices.Chunk(docs, prunedMax) {
		if err := n.remove(ctx, part, gone); err != nil {
			return fmt.Errorf("remove the keepers of forgotten documents: %w", err)
		}
	}
	return nil
}

// remove deletes, in one write, the records of those of some documents that are still gone.
func (n *Notices) remove(ctx context.Context, docs []commit.ID, gone func(commit.ID) bool) error {
	n.writing.Lock()
	defer n.writing.Unlock()
	docs = slices.DeleteFunc(docs, func(doc commit.ID) bool { return !gone(doc) })
	b, err := n.store.Batch(ctx)
	if err != nil {
		return err
	}
	for _, doc := range docs {
		if err := b.Delete(ctx, docKey(noticesPrefix, doc)); err != nil {
			return err
		}
	}
	if err := b.Commit(ctx); err != nil {
		return err
	}

	for _, doc := range docs {
		n.set(doc, nil)
	}
	return nil
}

// change replaces a document's notices with the result of f, which gets a copy of them. Memory changes only after the
// write has succeeded, and an unchanged list is not written.
func (n *Notices) change(ctx context.Context, doc commit.ID, f func([]Notice) []Notice) (err error) {
	n.writing.Lock()
	defer n.writing.Unlock()
	n.mu.Lock()
	before := n.docs[doc]
	n.mu.Unlock()
	after := f(slices.Clone(before))
	switch k := docKey(noticesPrefix, doc); {
	case slices.Equal(before, after):
		return nil
	case len(after) == 0:
		err = n.store.Delete(ctx, k)
	default:
		err = put(ctx, n.store, k, after)
	}
	if err != nil {
		return fmt.Errorf("record keepers of %s: %w", doc, err)
	}
	n.set(doc, after)
	return nil
}

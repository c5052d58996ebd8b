package holders

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"slices"
	"sort"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/access/share"
	"github.com/p2pnode/p2pnode/node/internal/routing/namesys"
)

// heldTicket is a ticket that this node has issued or received. It is immutable: a change replaces it.
type heldTicket struct {
	ticket.Ticket
	scope    access.Scope // identifies it, and labels the blocks that came by it
	key      cid.Cid      // of its provider records
	since    time.Time    // when it was issued, or last opened
	dag      *ticketDAG
	head     namesys.Head // the newest known, of a live ticket
	previous cid.Cid      // the version before it, if issued
	issued   bool
	listed   bool // the root is advertised too
	paused   bool // see share.Ticket
	// withdrawn means that the issuer has refused it.
	withdrawn bool
}

func newHeldTicket(t ticket.Ticket, since time.Time) *heldTicket {
	id := sha256.Sum256(slices.Concat([]byte("p2pnode ticket scope\x00"), t.Secret[:], t.Root.Bytes()))
	return &heldTicket{Ticket: t, scope: access.Scope(id[:]), key: t.Secret.Key(), since: since, dag: new(ticketDAG)}
}

// content returns the root of the ticket's DAG, or the key of a live ticket without a head.
func (t *heldTicket) content() cid.Cid { return cmp.Or(t.head.Root, t.Root) }

// roots returns the keys of the ticket in keyring.byRoot.
func (t *heldTicket) roots() []string {
	return slices.Compact([]string{string(t.Root.Hash()), string(t.content().Hash())})
}

// ended returns the reason why the ticket is no longer valid, or nil.
func (t *heldTicket) ended() error {
	switch {
	case t.Expired(time.Now()):
		return ticket.ErrExpired
	case t.withdrawn:
		return ticket.ErrWithdrawn
	case t.paused:
		return ticket.ErrPaused
	}
	return nil
}

// label is that of the blocks that are fetched under the ticket.
func (t *heldTicket) label() access.Label {
	if t.issued {
		return access.Label{Origin: access.Added}
	}
	return t.scope.Label()
}

// keyring indexes the tickets of a node.
type keyring struct {
	byScope map[access.Scope]*heldTicket
	byKey   map[string]*heldTicket   // multihash
	byRoot  map[string][]*heldTicket // multihash
	byDAG   map[*ticketDAG]map[access.Scope]bool
	byHint  map[byte][]*heldTicket // those that need proof

	byAge    []*heldTicket            // the received ones, the oldest first
	internet map[*heldTicket]struct{} // the issued internet tickets
}

func newKeyring() keyring {
	return keyring{byScope: make(map[access.Scope]*heldTicket), byKey: make(map[string]*heldTicket), byRoot: make(map[string][]*heldTicket),
		byDAG: make(map[*ticketDAG]map[access.Scope]bool), byHint: make(map[byte][]*heldTicket), internet: make(map[*heldTicket]struct{})}
}

// put adds a ticket, in place of one with the same secret.
func (r *keyring) put(t *heldTicket) {
	if old := r.withKey(t.key); old != nil {
		r.remove(old)
	}
	r.byScope[t.scope], r.byKey[string(t.key.Hash())] = t, t
	for _, root := range t.roots() {
		r.byRoot[root] = append(r.byRoot[root], t)
	}
	if r.byDAG[t.dag] == nil {
		r.byDAG[t.dag] = make(map[access.Scope]bool)
	}
	r.byDAG[t.dag][t.scope] = true
	if !t.issued {
		i := sort.Search(len(r.byAge), func(i int) bool { return r.byAge[i].since.After(t.since) })
		r.byAge = slices.Insert(r.byAge, i, t)
	} else if t.Internet {
		r.internet[t] = struct{}{}
	}
	if t.Proof {
		r.byHint[t.hint()] = append(r.byHint[t.hint()], t)
	}
}

func (r *keyring) remove(t *heldTicket) {
	is := func(other *heldTicket) bool { return other == t }
	if !t.issued {
		r.byAge = slices.DeleteFunc(r.byAge, is)
	}
	delete(r.byDAG[t.dag], t.scope)
	if len(r.byDAG[t.dag]) == 0 {
		delete(r.byDAG, t.dag)
	}
	delete(r.internet, t)
	delete(r.byScope, t.scope)
	delete(r.byKey, string(t.key.Hash()))
	r.byHint[t.hint()] = slices.DeleteFunc(r.byHint[t.hint()], is)
	for _, root := range t.roots() {
		r.byRoot[root] = slices.DeleteFunc(r.byRoot[root], is)
		if len(r.byRoot[root]) == 0 {
			delete(r.byRoot, root)
		}
	}
}

func (r keyring) withKey(key cid.Cid) *heldTicket { return r.byKey[string(key.Hash())] }

// withRoot returns the ticket by which a root is fetched: the newest valid one, or else the newest. It is nil for
// a public share.
func (r keyring) withRoot(root cid.Cid) (best *heldTicket) {
	for _, t := range r.byRoot[string(root.Hash())] {
		switch valid := t.ended() == nil; {
		case t.listed && valid:
			return nil
		case best == nil:
			best = t
		case valid != (best.ended() == nil):
			if valid {
				best = t
			}
		case !t.since.Before(best.since):
			best = t
		}
	}
	return best
}

// received returns the tickets of other issuers, the oldest first.
func (r keyring) received() []*heldTicket { return slices.Clone(r.byAge) }

// lookup returns the result of f for the complete keyring.
func lookup[T any](h *Holders, f func(keyring) T) T {
	h.Load()
	h.mu.RLock()
	defer h.mu.RUnlock()
	return f(h.ring)
}

// Load reads the issued tickets, once. Every lookup waits for it, and nothing cancels it: with a part of the keyring,
// a valid proof would fail, which a peer takes for a withdrawal, and an unlisted CID could reach the DHT.
func (h *Holders) Load() {
	h.loading.Do(func() {
		h.mu.Lock()
		h.newer = make(map[cid.Cid]bool)
		h.mu.Unlock()
		shares := h.o.Shares(context.Background())
		h.mu.Lock()
		defer h.mu.Unlock()
		for _, s := range shares {
			if !h.newer[s.Cid] {
				h.replace(s)
			}
		}
		h.newer = nil
	})
}

// Issued replaces the tickets that this node has issued for a root. Those that are left out end at once.
func (h *Holders) Issued(s share.Share) {
	h.mu.Lock()
	if h.newer != nil {
		h.newer[s.Cid] = true
	}
	internet := h.replace(s)
	h.wakeFollowers()
	h.mu.Unlock()
	h.Reconsider()
	if internet {
		h.reviewInternet()
	}
}

// replace is Issued with mu held. It reports whether the root had or has an internet ticket.
func (h *Holders) replace(s share.Share) (internet bool) {
	blocks := new(ticketDAG)
	before := slices.Clone(h.ring.byRoot[string(s.Cid.Hash())])
	for _, t := range before {
		if t.issued && t.Root == s.Cid {
			blocks = t.dag
			h.ring.remove(t)
		}
	}
	for _, x := range s.Tickets {
		t := newHeldTicket(s.Ticket(x), x.Created)
		t.dag, t.issued, t.listed = blocks, true, x.Public
		t.paused = x.Paused
		t.head, t.previous = s.Live.Head, s.Live.Previous
		h.ring.put(t)
		internet = internet || t.Internet
	}
	for _, t := range before {
		internet = internet || t.Internet
		if h.ring.byScope[t.scope] == nil {
			h.dropGrants(t.scope)
		}
	}
	if len(s.Tickets) == 0 {
		h.sharing.remove(blocks)
	}
	return internet
}

// ticketReaching returns a ticket that satisfies fits and whose unlisted DAG contains c, or nil. Unless c is a root,
// it reads the nodes of each such DAG once.
func (h *Holders) ticketReaching(ctx context.Context, c cid.Cid, fits func(*heldTicket) bool) *heldTicket {
	if t := lookup(h, func(r keyring) *heldTicket { return r.withRoot(c) }); t != nil && fits(t) {
		h.walkDAG(ctx, t)
		return t
	}
	tickets := lookup(h, func(r keyring) (list []*heldTicket) {
		for hash := range r.byRoot {
			if t := r.withRoot(cid.NewCidV1(cid.Raw, []byte(hash))); t != nil && fits(t) {
				list = append(list, t)
			}
		}
		return list
	})
	for _, t := range tickets {
		h.walkDAG(ctx, t)
		if t.dag.has(c) {
			return t
		}
	}
	return nil
}

// ProvenRoot implements access.Tickets.
func (h *Holders) ProvenRoot(c cid.Cid) bool {
	if !c.Defined() {
		return false
	}
	t := lookup(h, func(r keyring) *heldTicket { return r.withRoot(c) })
	return t != nil && t.Proof
}

// LegacyDAGs implements access.Tickets.
func (h *Holders) LegacyDAGs(ctx context.Context) (dags []*dag.Set) {
	legacy := lookup(h, func(r keyring) (list []*heldTicket) {
		for _, t := range r.byScope {
			if !t.Proof && r.withRoot(t.Root) != nil {
				list = append(list, t)
			}
		}
		return list
	})
	for _, t := range legacy {
		h.walkDAG(ctx, t)
		dags = append(dags, t.dag.blocks.Load())
	}
	return dags
}

// Advertises reports whether key is that of a valid ticket whose root or head is stored.
func (h *Holders) Advertises(ctx context.Context, key cid.Cid) (bool, error) {
	t := lookup(h, func(r keyring) *heldTicket { return r.withKey(key) })
	if t == nil || t.ended() != nil {
		return false, nil
	}
	if t.Live {
		return t.head.Root.Defined(), nil
	}
	_, err := h.o.Store.Size(ctx, t.Root)
	if errors.Is(err, block.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

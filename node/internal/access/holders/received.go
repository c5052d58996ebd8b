package holders

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/routing/namesys"
)

const (
	// receivedPrefix and a ticket's ID are the key of a receivedRecord.
	receivedPrefix = "/received"
	// receivedMax is how many tickets of other issuers a node keeps. The oldest one that is not in use makes room for a
	// new one; its blocks stay private.
	receivedMax = 8192
	// openTime is how long a ticket is in use after it was opened, since its fetch is a call of its own.
	openTime = time.Minute
	// idleTime is how long a ticket is kept without its root. After it the CID is a public one again.
	idleTime = 24 * time.Hour
)

// receivedRecord is a received ticket that needs proof. With it a node goes on fetching and seeding after a restart.
type receivedRecord struct {
	Ticket    string    `json:"ticket"`
	Opened    time.Time `json:"opened"`
	Withdrawn bool      `json:"withdrawn,omitempty"`

	Head namesys.Head `json:"head,omitzero"`
}

func (t *heldTicket) recordKey() ds.Key { return ds.NewKey(receivedPrefix).ChildString(t.Secret.ID()) }

func (h *Holders) loadReceived(ctx context.Context) error {
	tickets, err := readReceived(ctx, h.o.State)
	for _, t := range tickets {
		h.ring.put(t)
	}
	return err
}

// readReceived skips a record that it cannot read: the blocks of that ticket stay private.
func readReceived(ctx context.Context, state ds.Read) (tickets []*heldTicket, _ error) {
	for e, err := range ds.QueryIter(ctx, state, query.Query{Prefix: receivedPrefix}) {
		if err != nil {
			return nil, fmt.Errorf("read received tickets: %w", err)
		}
		var r receivedRecord
		if json.Unmarshal(e.Value, &r) != nil {
			continue
		}
		if given, err := ticket.Parse(r.Ticket); err == nil {
			t := newHeldTicket(given, r.Opened)
			t.withdrawn, t.head = r.Withdrawn, r.Head
			tickets = append(tickets, t)
		}
	}
	return tickets, nil
}

// Restore adds the received tickets of another repo's state, so that its unfinished downloads can be completed.
// A ticket that is known here stays as it is: its issuer is asked before it is used.
func (h *Holders) Restore(ctx context.Context, state ds.Read) error {
	tickets, err := readReceived(ctx, state)
	if err != nil {
		return err
	}
	h.receiving.Lock()
	defer h.receiving.Unlock()
	defer h.Reconsider()
	for _, t := range tickets {
		if lookup(h, func(r keyring) *heldTicket { return r.withKey(t.key) }) != nil {
			continue
		}
		if err := h.write(ctx, t); err != nil {
			return fmt.Errorf("save a received ticket: %w", err)
		}
		h.mu.Lock()
		h.ring.put(t)
		h.mu.Unlock()
	}
	h.forgetUnused(ctx, receivedMax)
	return nil
}

// Receive takes a ticket, under which its root is fetched from now on. A ticket of this node changes nothing. The
// error is ticket.ErrWithdrawn if the issuer has refused it before, and does not accept it now.
func (h *Holders) Receive(ctx context.Context, given ticket.Ticket) error {
	t := newHeldTicket(given, time.Now())
	if old := lookup(h, func(r keyring) *heldTicket { return r.byScope[t.scope] }); old != nil && old.withdrawn && !h.reinstated(ctx, t) {
		return cmp.Or(ctx.Err(), ticket.ErrWithdrawn)
	}
	h.receiving.Lock()
	defer h.receiving.Unlock()
	if err := h.makeRoom(ctx, t); err != nil {
		return err
	}

	h.mu.Lock()
	old := h.ring.withKey(t.key)
	if old != nil && old.issued {
		h.mu.Unlock()
		return nil
	}
	if old != nil && old.scope == t.scope {
		t.dag, t.head = old.dag, old.head
	}
	h.ring.put(t)
	h.mu.Unlock()
	if t.Proof {
		h.save(ctx, t)
	}
	h.Reconsider()
	return nil
}

// makeRoom forgets what stands in the way of a new ticket, unless that is in use. It is called with receiving held.
func (h *Holders) makeRoom(ctx context.Context, t *heldTicket) error {
	old := lookup(h, func(r keyring) *heldTicket { return r.withKey(t.key) })
	switch {
	case old == nil:
		if !h.forgetUnused(ctx, receivedMax-1) {
			return fmt.Errorf("%d received tickets are in use, which is the limit; let some downloads finish, or remove private pins", receivedMax)
		}
	case old.issued, old.scope == t.scope:
	case h.isInUse(ctx, old):
		return fmt.Errorf("a ticket with the same secret is in use for other content, %s; ask the sender for a new one", old.Root)
	default:
		h.forget(ctx, old)
	}
	return nil
}

// forgetUnused forgets the oldest received tickets that are not in use, and reports whether at most keep are left. It is
// called with receiving held.
func (h *Holders) forgetUnused(ctx context.Context, keep int) bool {
	excess := lookup(h, func(r keyring) int { return len(r.byAge) - keep })
	if excess <= 0 {
		return true
	}
	for _, t := range lookup(h, keyring.received) {
		if h.isInUse(ctx, t) {
			continue
		}
		h.forget(ctx, t)
		excess--
		if excess == 0 {
			return true
		}
	}
	return false
}

// isInUse reports whether a fetch, an unfinished download or a pin needs a received ticket.
func (h *Holders) isInUse(ctx context.Context, t *heldTicket) bool {
	return time.Since(t.since) < openTime || h.isFetched(t) || h.o.Keeps(ctx, t.content())
}

// save writes the record of a ticket. A fetch needs no record, so a full or read-only disk does not stop it.
func (h *Holders) save(ctx context.Context, t *heldTicket) {
	if err := h.write(ctx, t); err != nil {
		h.o.Logger.Warn("cannot save a ticket; it will be lost at the next start", "err", err)
	}
}

func (h *Holders) write(ctx context.Context, t *heldTicket) error {
	value, err := json.Marshal(receivedRecord{Ticket: t.String(), Opened: t.since.UTC(), Withdrawn: t.withdrawn, Head: t.head})
	if err != nil {
		return err
	}
	return h.o.State.Put(ctx, t.recordKey(), value)
}

// forget drops a received ticket. It is called with receiving held.
func (h *Holders) forget(ctx context.Context, t *heldTicket) {
	h.mu.Lock()
	h.ring.remove(t)
	h.dropGrants(t.scope)
	h.mu.Unlock()
	if !t.Proof {
		return
	}
	if err := h.o.State.Delete(ctx, t.recordKey()); err != nil {
		h.o.Logger.Warn("cannot remove a ticket", "err", err)
	}
}

// Prune forgets the received tickets that have ended or are idle, and whose root is not stored, and drops the
// labels of blocks that are gone for good. gone is that of access.PruneOptions.
func (h *Holders) Prune(ctx context.Context, gone func(context.Context, []cid.Cid) []cid.Cid) error {
	h.receiving.Lock()
	for _, t := range lookup(h, keyring.received) {
		_, err := h.o.Store.Size(ctx, t.content())
		if errors.Is(err, block.ErrNotFound) && (t.ended() != nil || time.Since(t.since) > idleTime) && !h.isFetched(t) {
			h.forget(ctx, t)
		}
	}
	h.receiving.Unlock()

	o := access.PruneOptions{Gone: gone, Resumable: h.resumable}
	waiting, err := h.pruneLabels(ctx, o)
	if waiting && h.repruning.CompareAndSwap(false, true) {
		h.spawn(func(ctx context.Context) {
			defer h.repruning.Store(false)
			if backoff.Sleep(ctx, lateTime+time.Second) { // a follower collects just after a fetch, which lasts for lateTime
				_, _ = h.pruneLabels(ctx, o) // the next collection reports a failure
			}
		})
	}
	return err
}

func (h *Holders) pruneLabels(ctx context.Context, o access.PruneOptions) (waiting bool, _ error) {
	done, err := h.o.Blocks.Prune(ctx, o)
	for _, label := range done.Emptied {
		if t := h.validTicket(label.Scope); t != nil {
			t.dag.whole.Store(false)
			h.changes.Add(1)
		}
	}
	return done.Waiting, err
}

// resumable implements access.PruneOptions.Resumable.
func (h *Holders) resumable(s access.Scope) (newest cid.Cid, resumable bool) {
	t := h.validTicket(s)
	if t == nil {
		return cid.Undef, false
	}
	return t.head.Root, true
}

// ReceivedKeys returns the keys of the received tickets for a root.
func (h *Holders) ReceivedKeys(root cid.Cid) (keys []cid.Cid) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for _, t := range h.ring.byRoot[string(root.Hash())] {
		if !t.issued {
			keys = append(keys, t.key)
		}
	}
	return keys
}

// hold makes a ticket count as fetched until release is called.
func (h *Holders) hold(scope access.Scope) (release func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.reading[scope]++
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.reading[scope]--
		if h.reading[scope] == 0 {
			delete(h.reading, scope)
		}
	}
}

// isFetched reports whether a fetch runs under a ticket, or follows it.
func (h *Holders) isFetched(t *heldTicket) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.reading[t.scope] > 0 {
		return true
	}
	for s := range h.sessions {
		if s.ticket.scope == t.scope {
			return true
		}
	}
	return false
}

package keeper

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// Sync has no word for a refusal: a full keeper merely stays behind. Only a request of the keeper protocol gets the reason.

// checkPause precedes each round of checks in the background, so that a burst of doubts costs one.
const checkPause = 200 * time.Millisecond

// outcome is what a keeper's answer shows about a document.
type outcome int

const (
	undecided outcome = iota
	accepted          // or it need not be kept
	refused
)

// CheckNow asks a connected keeper about the documents in doubt, and then about some others, until it refuses one. It
// records the answers.
func (cl *Client) CheckNow(ctx context.Context, keeper commit.Author, others []commit.ID) {
	var docs []commit.ID
	if f := cl.o.Contacts.Get(keeper).Stuck; f != nil && f.Refusal != keep.OK { // a keeper does not tell when it has room again
		docs = append(docs, f.Doc)
	}
	cl.mu.Lock()
	if doubt, ok := cl.doubts[keeper]; ok {
		docs = append(docs, doubt)
	}
	cl.mu.Unlock()

	for _, doc := range slices.Compact(append(docs, others...)) {
		result := cl.check(ctx, doc, keeper)
		cl.mu.Lock()
		if result != undecided && cl.doubts[keeper] == doc {
			delete(cl.doubts, keeper)
		}
		cl.mu.Unlock()
		if result == refused {
			return
		}
	}
}

// CheckSoon puts a document in doubt until a keeper has accepted or refused it. It replaces that keeper's earlier doubt,
// since a full keeper would refuse either.
func (cl *Client) CheckSoon(doc commit.ID, keeper commit.Author) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.doubts[keeper] = doc
	notify.Send(cl.doubted)
}

// CheckAllSoon is CheckSoon for each keeper in a circle, which may be nil.
func (cl *Client) CheckAllSoon(doc commit.ID, c *mesh.Circle) {
	if c == nil {
		return
	}
	for _, keeper := range c.Keepers {
		cl.CheckSoon(doc, keeper)
	}
}

// runChecks checks the keepers with a doubt or a refusal after each token, until ctx ends.
func (cl *Client) runChecks(ctx context.Context) {
	for notify.Wait(ctx, cl.doubted) && backoff.Sleep(ctx, checkPause) {
		keepers := make(map[commit.Author]bool)
		for device, r := range cl.o.Contacts.All() {
			if r.Stuck != nil {
				keepers[device] = true
			}
		}
		cl.mu.Lock()
		for keeper := range cl.doubts {
			keepers[keeper] = true
		}
		cl.mu.Unlock()

		for keeper := range keepers {
			ctx, cancel := context.WithTimeout(ctx, stream.IdleTimeout)
			cl.CheckNow(ctx, keeper, nil)
			cancel()
		}
	}
}

// check asks a keeper once to store a document, if it is connected.
func (cl *Client) check(ctx context.Context, doc commit.ID, keeper commit.Author) outcome {
	d, p := cl.find(doc), roster.Peer(keeper)
	if ctx.Err() != nil {
		return undecided
	}
	if d == nil || !d.NeedsKeeping(ctx, keeper) {
		cl.o.Contacts.Unstick(keeper, doc)
		return accepted
	}
	if !cl.o.Online() || !redial.Connected(cl.o.Host, p) {
		return undecided
	}
	heads, err := d.Heads(ctx)
	if err != nil {
		return undecided
	}

	q := keep.Request{Kind: keep.Await, Doc: doc, Heads: heads[:min(len(heads), keep.HeadsMax)]}
	reply, err := cl.requestConnected(ctx, d, peer.AddrInfo{ID: p}, q)
	return cl.noteAnswer(ctx, d, keeper, q.Kind, reply, err)
}

// noteAnswer records a keeper's answer to a request. An inquiry or a dismissal says nothing about what it keeps.
func (cl *Client) noteAnswer(ctx context.Context, d Original, keeper commit.Author, kind keep.Kind, reply keep.Reply, err error) outcome {
	book := cl.o.Contacts
	if refusal, ok := errors.AsType[Refusal](err); ok {
		reply.Status = keep.Status(refusal)
	} else if err != nil {
		return undecided
	}
	book.Met(keeper)
	if kind == keep.Inquire || kind == keep.Dismiss {
		return undecided
	}

	// The keeper may have the commits, and lack an attachment. As in a wait, only those count that this device could give it.
	status := reply.Status
	for _, x := range reply.Lacks {
		isOpen := status == keep.OK || status == keep.Pending
		if store := cl.o.Attachments; isOpen && store != nil && store.Holds(ctx, x.Root) {
			status = x.Status
		}
	}

	switch {
	case status == keep.Pending, ctx.Err() != nil:
		return undecided
	case status == keep.OK, !d.NeedsKeeping(ctx, keeper):
		book.Unstick(keeper, d.ID())
		return accepted
	}
	message, remedy, _ := strings.Cut(Refusal(status).Error(), "; ")
	book.Refused(keeper, d.ID(), status, message, remedy)
	return refused
}

// Obstacle returns the refusal on record that keeps a document from one of these keepers, or nil. A full quota holds up all
// documents, whichever has shown it.
func (cl *Client) Obstacle(doc commit.ID, keepers []commit.Author) error {
	for _, keeper := range keepers {
		f := cl.o.Contacts.Get(keeper).Stuck
		if f == nil || f.Refusal == keep.OK {
			continue
		}
		if refusal := Refusal(f.Refusal); f.Doc == doc || errors.Is(refusal, ErrQuota) {
			return fmt.Errorf("keeper %s: %w", roster.Peer(keeper), refusal)
		}
	}
	return nil
}

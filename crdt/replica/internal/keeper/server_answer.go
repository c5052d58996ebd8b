package keeper

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

const (
	// requestsMax is how many requests of one peer a keeper answers at once.
	requestsMax = 8
	// attachmentWait is how long a keeper delays its reply for an incomplete attachment. The member then asks again.
	attachmentWait = time.Second
)

// request is a member's request, as the keeper answers it.
type request struct {
	keep.Request
	conn  *keep.Conn
	from  peer.ID
	asker commit.Author
}

// serve answers one request to this node as a keeper.
func (k *Server) serve(ctx context.Context, s network.Stream) {
	from := s.Conn().RemotePeer()
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })() // Reset fails only if the stream has ended
	defer s.Close()
	_ = s.SetDeadline(time.Now().Add(stream.IdleTimeout)) // it too fails only if the stream has ended
	q := &request{conn: keep.NewConn(s), from: from}
	var reply keep.Reply
	var err error
	if q.Request, err = q.conn.ReadRequest(); err == nil {
		reply.Status = keep.Pending
		if k.count(from, 1) <= requestsMax {
			reply, err = k.answer(ctx, q)
		}
		k.count(from, -1)
	}
	if errors.Is(err, keep.ErrMalformed) {
		k.o.OnFault(from, fault.DocMalformed)
	}
	if err != nil || ctx.Err() != nil {
		k.o.Logger.Debug("answer as keeper", "peer", from, "err", err)
		_ = s.Reset()
		return
	}
	_ = s.SetDeadline(time.Now().Add(stream.IdleTimeout))
	_ = q.conn.WriteReply(reply) // a member that gets no reply asks again
}

// count changes the number of a peer's running requests, and returns it.
func (k *Server) count(p peer.ID, by int) int {
	k.mu.Lock()
	defer k.mu.Unlock()
	n := k.requests[p] + by
	k.requests[p] = n
	if n == 0 {
		delete(k.requests, p)
	}
	return n
}

// answer returns the final reply. An error is the stream's or the peer's.
func (k *Server) answer(ctx context.Context, q *request) (_ keep.Reply, err error) {
	if len(k.ledger.Policy().Owners) == 0 && !k.ledger.Has(q.Doc) {
		return keep.Reply{Status: keep.NotKeeper}, nil
	}
	if q.asker, err = roster.Device(q.from); err != nil {
		return keep.Reply{Status: keep.NotMember}, nil
	}
	d, s := k.withoutProof(ctx, q), keep.OK
	if d == nil {
		var proof *keep.Proof
		if proof, s, err = k.demandProof(ctx, q); err != nil {
			return keep.Reply{}, err
		}
		if s == keep.OK {
			d, s = k.decide(ctx, q, proof)
		}
	}
	k.countRefusal(s)
	switch {
	case s == keep.OK && q.Kind == keep.Inquire:
		return keep.Reply{Card: commit.NewCard(k.o.Key, commit.Person{}).String()}, nil
	case s != keep.OK || q.Kind == keep.Dismiss:
		return keep.Reply{Status: s}, nil
	}
	s = k.storeHeads(ctx, d, q)
	if s != keep.OK || q.Kind != keep.Await {
		return keep.Reply{Status: s}, nil
	}
	return k.awaitAttachments(ctx, d), nil
}

// withoutProof returns the document if the request needs no proof: its owner is served, and its copy here has both the
// asker and this keeper as members.
func (k *Server) withoutProof(ctx context.Context, q *request) Copy {
	a, ok := k.ledger.Account(q.Doc)
	d := k.docs.Find(q.Doc)
	routine := q.Kind == keep.Offer || q.Kind == keep.Await
	if !routine || !ok || d == nil || !k.ledger.Serves(a.Owner) {
		return nil
	}
	members, _ := read(ctx, d, func(core *crdt.Doc) bool { return min(core.Role(q.asker), core.Role(k.self)) > commit.None })
	if !members {
		return nil
	}
	return d
}

// demandProof requests the asker's amendments, and verifies them together with the local ones. A stranger is refused
// after one commit, before any signature is checked.
func (k *Server) demandProof(ctx context.Context, q *request) (*keep.Proof, keep.Status, error) {
	demand := func(s keep.Status, countMax int) ([]block.Block, error) {
		if err := q.conn.WriteReply(keep.Reply{Status: s}); err != nil {
			return nil, err
		}
		return q.conn.ReadAmendments(countMax)
	}

	// The first commit names the creator, which is enough to tell whether this keeper may serve the document.
	first, err := demand(keep.ShowFirst, 1)
	if err == nil && len(first) == 0 {
		err = keep.ErrMalformed
	}
	if err != nil {
		return nil, 0, err
	}
	creator, err := keep.Creator(q.Doc, first[0])
	if err != nil {
		return nil, 0, err
	}
	_, sponsored := k.sponsor(q, first[0])
	if l := k.ledger; !sponsored && !l.Has(q.Doc) && !l.Serves(creator) && !l.Serves(q.asker) {
		return nil, keep.NotServed, nil
	}

	rest, err := demand(keep.ShowAll, 2*authority.AmendmentsMax) // revocations are exempt from that limit
	if err != nil {
		return nil, 0, err
	}

	// The local amendments count too, so the asker cannot hide a removal that this keeper knows of.
	var own []block.Block
	if d := k.docs.Find(q.Doc); d != nil {
		if own, err = read(ctx, d, (*crdt.Doc).Amendments); err != nil {
			return nil, k.failed(q.Doc, err), nil
		}
	}
	proof, err := keep.Prove(q.Doc, slices.Concat(own, first, rest))
	return proof, keep.OK, err
}

// sponsor returns the served owner of the kept workspace to which a document belongs.
func (k *Server) sponsor(q *request, first block.Block) (commit.Author, bool) {
	index, belongs := k.docs.Sponsor(q.Doc, first, q.asker)
	a, kept := k.ledger.Account(index)
	return a.Owner, belongs && kept && k.ledger.Serves(a.Owner)
}

// failed logs a local failure, and returns the status for the member, which gets no detail.
func (k *Server) failed(doc commit.ID, err error) keep.Status {
	if errors.Is(err, context.Canceled) || errors.Is(err, store.ErrClosed) || errors.Is(err, store.ErrUnknown) {
		return keep.Pending
	}
	k.o.Logger.Warn("keeper cannot store document", "doc", doc, "err", err)
	return keep.Failed
}

// decide acts on a proven membership. It returns the document if the asker's commits are to be stored.
func (k *Server) decide(ctx context.Context, q *request, proof *keep.Proof) (Copy, keep.Status) {
	if err := k.accounts.Take(ctx); err != nil {
		return nil, keep.Pending
	}
	defer k.accounts.Unlock()

	// Drop the document if the proof shows this keeper's removal. One with fewer amendments than have proven the grant
	// is merely outdated.
	a, kept := k.ledger.Account(q.Doc)
	me, granted := proof.Member(k.self)
	if kept && !granted && proof.Amendments >= a.Proven && q.Kind != keep.Inquire {
		if err := k.dropKept(ctx, q.Doc, false); err != nil {
			return nil, k.failed(q.Doc, err)
		}
	}

	// An account keeps its owner, unless that one is no longer served and another is.
	owner, served := k.ledger.Payer(proof, q.asker)
	if !served {
		owner, served = k.sponsor(q, proof.First)
	}
	if kept && (k.ledger.Serves(a.Owner) || !served) {
		owner, served = a.Owner, true // Charge refuses new bytes if that owner is no longer served
	}

	switch {
	case q.Kind == keep.Dismiss:
		return nil, keep.OK
	case proof.Role(q.asker) == commit.None:
		return nil, keep.NotMember
	case !served:
		return nil, keep.NotServed
	case q.Kind == keep.Inquire && kept:
		// An inquiry asks only for room, so it needs no grant.
		return nil, k.ledger.Room(owner, 0)
	case q.Kind == keep.Inquire:
		return nil, k.ledger.Room(owner, keep.DocSize+int64(proof.First.Size()))
	case !granted, !kept && !me.Keeper:
		return nil, keep.NotGranted
	case !kept && k.docs.Find(q.Doc) != nil && keep.HadKeys(proof.Blocks, k.self):
		// This is the device's own copy, which a member must not be able to turn into a kept one and have dropped.
		return nil, keep.NotGranted
	case k.ledger.Dropped(q.Doc) && (q.Kind != keep.Add || proof.Role(q.asker) < commit.Manage):
		// The operator has dropped it, and only an Add by a manager brings it back.
		return nil, keep.Dropped
	case k.docs.Discarded(q.Doc, proof.First):
		// The asker has not heard that the document has left its workspace's trash.
		return nil, keep.Dropped
	}

	if s := k.ledger.Room(owner, keep.DocSize+int64(proof.First.Size())); !kept && s != keep.OK {
		return nil, s
	}
	return k.accept(ctx, q.Doc, owner, proof)
}

// accept opens a document's account, and then adds the document. The caller holds the lock of the accounts.
func (k *Server) accept(ctx context.Context, id commit.ID, owner commit.Author, proof *keep.Proof) (Copy, keep.Status) {
	l := k.ledger
	a, kept := l.Account(id)
	if !kept || a.Owner != owner || a.Proven < proof.Amendments {
		if err := l.Open(ctx, id, owner, max(a.Proven, proof.Amendments)); err != nil {
			return nil, k.failed(id, err)
		}
	}
	d, created, err := k.docs.Ensure(ctx, id, store.History{Private: true})
	if err != nil {
		return nil, k.failed(id, errors.Join(err, l.Close(ctx, id, false)))
	}
	if created {
		k.o.Logger.Info("keeping document", "doc", id, "owner", owner)
	} else if !kept {
		k.measure(ctx, id)
	}
	return d, keep.OK
}

// storeHeads pulls from the asker unless its heads are on disk. The status is OK only if they are afterwards.
func (k *Server) storeHeads(ctx context.Context, d Copy, q *request) keep.Status {
	stored, err := d.Stored(ctx, q.Heads)
	var pullErr error
	if err == nil && !stored {
		pullErr = d.PullProven(ctx, q.from)
		stored, err = d.Stored(ctx, q.Heads)
	}
	if refused, ok := errors.AsType[Refusal](pullErr); ok && !stored {
		return keep.Status(refused)
	}
	switch {
	case err != nil:
		return k.failed(d.ID(), err)
	case stored:
		return keep.OK
	case pullErr != nil:
		k.o.Logger.Info("pull kept document", "doc", d.ID(), "peer", q.from, "err", pullErr)
		// A test write distinguishes a full or broken disk from a lost connection.
		if err := k.ledger.Touch(ctx); err != nil {
			return k.failed(d.ID(), err)
		}
	}
	return keep.Pending
}

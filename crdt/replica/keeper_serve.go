package replica

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
)

const (
	// keeperRequestsMax is how many requests of one peer a keeper answers at once.
	keeperRequestsMax = 8
	// attachmentWait is how long a keeper delays its reply for an incomplete attachment. The member then asks again.
	attachmentWait = time.Second
)

// petition is a member's request, as the keeper answers it.
type petition struct {
	keep.Request
	conn  *keep.Conn
	from  peer.ID
	asker commit.Author
}

// serveKeeping answers one request to this node as a keeper.
func (r *Replica) serveKeeping(ctx context.Context, s network.Stream) {
	k, from := &r.keeping, s.Conn().RemotePeer()
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })() // Reset fails only if the stream has ended
	defer s.Close()
	_ = s.SetDeadline(time.Now().Add(stream.IdleTimeout)) // the same
	q := &petition{conn: keep.NewConn(s), from: from}
	var reply keep.Reply
	var err error
	if q.Request, err = q.conn.ReadRequest(); err == nil {
		reply.Status = keep.Pending
		if k.count(from, 1) <= keeperRequestsMax {
			reply, err = r.answerPetition(ctx, q)
		}
		k.count(from, -1)
	}
	if errors.Is(err, keep.ErrMalformed) {
		r.o.Judge.Report(from, FaultMalformed)
	}
	if err != nil || ctx.Err() != nil {
		r.log.Debug("answer as keeper", "peer", from, "err", err)
		_ = s.Reset()
		return
	}
	_ = s.SetDeadline(time.Now().Add(stream.IdleTimeout))
	_ = q.conn.WriteReply(reply) // a member that gets no reply asks again
}

// count changes the number of a peer's running requests, and returns it.
func (k *keeping) count(p peer.ID, by int) int {
	k.mu.Lock()
	defer k.mu.Unlock()
	n := k.requests[p] + by
	if k.requests[p] = n; n == 0 {
		delete(k.requests, p)
	}
	return n
}

// answerPetition returns the final reply. An error is the stream's or the peer's.
func (r *Replica) answerPetition(ctx context.Context, q *petition) (_ keep.Reply, err error) {
	k := &r.keeping
	if len(k.ledger.Policy().Owners) == 0 && !k.ledger.Has(q.Doc) {
		return keep.Reply{Status: keep.NotKeeper}, nil
	}
	if q.asker, err = roster.Device(q.from); err != nil {
		return keep.Reply{Status: keep.NotMember}, nil
	}
	d, s := r.acquainted(ctx, q), keep.OK
	if d == nil {
		var proof *keep.Proof
		if proof, s, err = r.demandProof(ctx, q); err != nil {
			return keep.Reply{}, err
		}
		if s == keep.OK {
			d, s = r.decide(ctx, q, proof)
		}
	}
	switch k.countRefusal(s); {
	case s == keep.OK && q.Kind == keep.Inquire:
		return keep.Reply{Card: commit.NewCard(r.o.Key, commit.Person{}).String()}, nil
	case s != keep.OK || q.Kind == keep.Dismiss:
		return keep.Reply{Status: s}, nil
	}
	if s = d.storeHeads(ctx, q); s != keep.OK || q.Kind != keep.Await {
		return keep.Reply{Status: s}, nil
	}
	return d.awaitAttachments(ctx), nil
}

// acquainted returns the document if the request needs no proof: its owner is served, and its copy here has both the
// asker and this keeper as members.
func (r *Replica) acquainted(ctx context.Context, q *petition) *Doc {
	a, ok := r.keeping.ledger.Account(q.Doc)
	d := r.byID(q.Doc)
	if !ok || d == nil || !r.keeping.ledger.Serves(a.Owner) || q.Kind != keep.Offer && q.Kind != keep.Await {
		return nil
	}
	members, _ := ask(ctx, d, func(s *state) bool { return min(s.core.Role(q.asker), s.core.Role(r.author)) > commit.None })
	if !members {
		return nil
	}
	return d
}

// demandProof has the asker show its amendments, and verifies them together with those that are here. A stranger is
// refused after one commit, before any signature is checked.
func (r *Replica) demandProof(ctx context.Context, q *petition) (*keep.Proof, keep.Status, error) {
	demand := func(s keep.Status, countMax int) ([]block.Block, error) {
		if err := q.conn.WriteReply(keep.Reply{Status: s}); err != nil {
			return nil, err
		}
		return q.conn.ReadAmendments(countMax)
	}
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
	if l := r.keeping.ledger; !l.Has(q.Doc) && !l.Serves(creator) && !l.Serves(q.asker) {
		return nil, keep.NotServed, nil
	}
	rest, err := demand(keep.ShowAll, 2*authority.AmendmentsMax) // revocations are exempt from that limit
	if err != nil {
		return nil, 0, err
	}
	var own []block.Block
	if d := r.byID(q.Doc); d != nil {
		if own, err = ask(ctx, d, func(s *state) []block.Block { return s.core.Amendments() }); err != nil {
			return nil, r.failed(q.Doc, err), nil
		}
	}
	proof, err := keep.Prove(q.Doc, slices.Concat(own, first, rest))
	return proof, keep.OK, err
}

// failed logs why this keeper cannot do what it should. The member hears no detail.
func (r *Replica) failed(doc commit.ID, err error) keep.Status {
	if errors.Is(err, context.Canceled) || errors.Is(err, ErrClosed) || errors.Is(err, ErrUnknown) {
		return keep.Pending
	}
	r.log.Warn("keeper cannot store document", "doc", doc, "err", err)
	return keep.Failed
}

// decide acts on a proven membership. It returns the document if the asker's commits are to be stored.
func (r *Replica) decide(ctx context.Context, q *petition, proof *keep.Proof) (*Doc, keep.Status) {
	k := &r.keeping
	if err := k.accounts.Take(ctx); err != nil {
		return nil, keep.Pending
	}
	defer k.accounts.Unlock()
	a, kept := k.ledger.Account(q.Doc)
	me, granted := proof.Member(r.author)
	if kept && !granted && proof.Amendments >= a.Proven && q.Kind != keep.Inquire {
		if err := r.dropKept(ctx, q.Doc, false); err != nil {
			return nil, r.failed(q.Doc, err)
		}
	}
	owner, served := k.ledger.Payer(proof, q.asker)
	if kept && (k.ledger.Serves(a.Owner) || !served) {
		owner, served = a.Owner, true // charge refuses new bytes if that owner is no longer served
	}
	switch {
	case q.Kind == keep.Dismiss:
		return nil, keep.OK
	case proof.Role(q.asker) == commit.None:
		return nil, keep.NotMember
	case !served:
		return nil, keep.NotServed
	case q.Kind == keep.Inquire && kept:
		return nil, k.ledger.Room(owner, 0)
	case q.Kind == keep.Inquire:
		return nil, k.ledger.Room(owner, keep.DocSize+int64(proof.First.Size()))
	case !granted || !kept && (!me.Keeper || r.byID(q.Doc) != nil && keep.HadKeys(proof.Blocks, r.author)):
		return nil, keep.NotGranted
	case k.ledger.Dropped(q.Doc) && (q.Kind != keep.Add || proof.Role(q.asker) < commit.Manage):
		return nil, keep.Dropped
	}
	if s := k.ledger.Room(owner, keep.DocSize+int64(proof.First.Size())); !kept && s != keep.OK {
		return nil, s
	}
	return r.accept(ctx, q.Doc, owner, proof)
}

// accept opens a document's account, and then adds the document. The caller holds the turn of the accounts.
func (r *Replica) accept(ctx context.Context, id commit.ID, owner commit.Author, proof *keep.Proof) (*Doc, keep.Status) {
	l := r.keeping.ledger
	a, kept := l.Account(id)
	if !kept || a.Owner != owner || a.Proven < proof.Amendments {
		if err := l.Open(ctx, id, owner, max(a.Proven, proof.Amendments)); err != nil {
			return nil, r.failed(id, err)
		}
	}
	d, created, err := r.ensure(ctx, id, "", store.History{Private: true})
	if err != nil {
		return nil, r.failed(id, errors.Join(err, l.Close(ctx, id, false)))
	}
	if created {
		r.log.Info("keeping document", "doc", id, "owner", owner)
	} else if !kept {
		r.measure(ctx, id)
	}
	return d, keep.OK
}

// onDisk reports whether all the commits are stored durably.
func (d *Doc) onDisk(ctx context.Context, ids []commit.ID) (bool, error) {
	return ask(ctx, d, func(s *state) bool {
		return !slices.ContainsFunc(ids, func(id commit.ID) bool { return !s.core.Has(id) || !s.shelf.has(id) })
	})
}

// storeHeads pulls from the asker unless its heads are on disk. The status is OK only if they are afterwards.
func (d *Doc) storeHeads(ctx context.Context, q *petition) keep.Status {
	stored, err := d.onDisk(ctx, q.Heads)
	var pullErr error
	if err == nil && !stored {
		d.proven.add(q.from)
		_, pullErr = d.pull(ctx, q.from)
		stored, err = d.onDisk(ctx, q.Heads)
	}
	if refused, ok := errors.AsType[keeperRefusal](pullErr); ok && !stored {
		return keep.Status(refused)
	}
	switch {
	case err != nil:
		return d.replica.failed(d.id, err)
	case stored:
		return keep.OK
	case pullErr != nil:
		d.replica.log.Info("pull kept document", "doc", d.id, "peer", q.from, "err", pullErr)
		// A write tells a full or broken disk from a lost connection.
		if err := d.replica.keeping.ledger.Touch(ctx); err != nil {
			return d.replica.failed(d.id, err)
		}
	}
	return keep.Pending
}

// awaitAttachments returns the attachments that are still incomplete after the next fetch has ended, or a while.
func (d *Doc) awaitAttachments(ctx context.Context) keep.Reply {
	k := &d.replica.keeping
	k.mu.Lock()
	if d.keeping.progress == nil {
		d.keeping.progress = make(chan struct{})
	}
	progress := d.keeping.progress
	d.keeping.retry = time.Now()
	k.mu.Unlock()
	lacks, err := d.lackingAttachments(ctx)
	if slices.ContainsFunc(lacks, func(x keep.Lack) bool { return x.Status == keep.Pending }) {
		d.tendKeptSoon()
		select {
		case <-progress:
		case <-time.After(attachmentWait):
		case <-ctx.Done():
		}
		lacks, err = d.lackingAttachments(ctx)
	}
	if err != nil {
		return keep.Reply{Status: d.replica.failed(d.id, err)}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for i, x := range lacks {
		if a := d.keeping.attempts[x.Root]; a != nil && a.state == fetchFailed {
			lacks[i].Status, a.state = keep.Failed, fetchEnded // the next request tries again
		}
	}
	return keep.Reply{Lacks: lacks}
}

package replica

import (
	"context"
	"crypto/ed25519"
	"errors"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/proven"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

var errNoMember = errors.New("the peer is not a member of the document")

// unseenMax is how many unknown amendments are verified for one request. Each one costs an evaluation of the roster,
// and a former manager can sign any number.
const unseenMax = 512

// SendRequest asks only members. A peer that is neither a member nor introduced gets no request,
// except one that redeems a ticket. If the peer does not know this device, the request is repeated with the amendments
// that prove its membership.
func (d *privateDoc) SendRequest(ctx context.Context, signer ed25519.PrivateKey, to peer.ID, req wire.Request) (*stream.Stream, wire.Status, error) {
	r, self := d.replica, d.replica.author
	if signer != nil {
		req.Signer, self = wire.Sign(signer, req.Proof), commit.AuthorOf(signer)
	}
	if req.Kind == wire.Redeem {
		return r.station.Exchange(ctx, to, wire.PrivateProtocol, req.AppendPrivate(nil))
	}

	if err := d.mayAsk(ctx, to); err != nil {
		return nil, 0, err
	}
	st, status, err := r.station.Exchange(ctx, to, wire.PrivateProtocol, req.AppendPrivate(nil))
	if err != nil || status != wire.Unknown {
		return st, status, err
	}

	// The peer does not know this device or the document. Ask again with proof of the membership.
	st.Release()
	if req.Amendments, err = stored.Query(ctx, &d.stored, func(s *stored.State) []block.Block { return s.Core.Amendments() }); err != nil {
		return nil, 0, err
	}
	if len(req.Amendments) == 0 {
		return nil, 0, &StatusError{to, status}
	}
	if err := d.mayAsk(ctx, to); err != nil { // the amendments may include the peer's removal by now
		return nil, 0, err
	}
	st, status, err = r.station.Exchange(ctx, to, wire.PrivateProtocol, req.AppendPrivate(nil))
	if err != nil || status != wire.Refused {
		return st, status, err
	}

	// A refusal comes with the amendments that are said to remove this device.
	defer st.Release()
	return nil, 0, d.recordRemoval(ctx, st, to, self)
}

// mayAsk checks that commits may be named to a peer.
func (d *privateDoc) mayAsk(ctx context.Context, p peer.ID) error {
	if w := d.Workspace(); w != nil && w.index.stored.CheckRemoved() != nil { // one refusal stands for all documents
		return station.ErrRemoved
	}
	if _, err := d.mesh.ReadCircle(ctx); err != nil || d.mesh.IsMember(p) {
		return err
	}
	if device, _ := roster.Device(p); d.carrier.Proven().Has(p) && !d.Shuns(device) {
		return nil
	}
	return errNoMember
}

// recordRemoval verifies and records the amendments by which a member refuses this device. It returns the request's error.
func (d *privateDoc) recordRemoval(ctx context.Context, st *stream.Stream, from peer.ID, self commit.Author) error {
	data, err := st.Rest(wire.AmendmentsSizeMax)
	if err != nil {
		return err
	}
	proof, err := wire.DecodeAmendments(data)
	if err != nil {
		return err
	}

	// The peer's word is not enough: the amendments must be valid, new here, and leave this device without a role.
	var amendment commit.ID
	var by commit.Author
	var unseen []block.Block
	err = d.stored.Use(ctx, func(s *stored.State) error {
		unseen = unseenOf(s, proof)
		if role, err := s.Core.RoleWith(self, unseen); err != nil || role != commit.None || len(unseen) == 0 {
			return &StatusError{from, wire.Unknown}
		}
		last, id, err := commit.Decode(unseen[len(unseen)-1])
		if err == nil {
			amendment, by = id, last.Author
		}
		return err
	})
	if err != nil {
		return err
	}

	if d.mesh.NoteRemoval(amendment, by) {
		d.replica.log.Warn("this device was removed from a document", "doc", d.id, "by", by)
		d.replica.mesh.SaveCatalog(ctx)
		d.followRecovery(unseen)
		d.noteChange()
		if w := d.indexed(); w != nil {
			w.space.announce(d.id)
		}
		d.replica.set.NoteChanged()
	}
	return station.ErrRemoved
}

// unseenOf returns the first unseenMax amendments that the document lacks.
func unseenOf(s *stored.State, amendments []block.Block) (list []block.Block) {
	for _, b := range amendments {
		if id, _ := commit.IDOf(b.Cid()); !s.Core.HasAmendment(id) && len(list) < unseenMax {
			list = append(list, b)
		}
	}
	return list
}

// respond reads and answers a request of wire.PrivateProtocol, and frees the peer's slot.
// It returns the document if the peer is a member.
func (x *privateShelf) respond(ctx context.Context, st *stream.Stream, from peer.ID) *Doc {
	r := x.replica
	defer r.station.ReleaseServeSlot(from)
	data, err := st.Rest(wire.PrivateRequestSizeMax)
	var d *Doc
	switch {
	case err != nil || len(data) == 0:
		st.Abort()
		return nil
	case wire.Kind(data[0]) == wire.Compare:
		err = r.mesh.AnswerCompare(st, from, data)
	case wire.Kind(data[0]) == wire.Locate:
		err = r.mesh.AnswerLocate(st, from, data)
	default:
		var req wire.Request
		if req, err = wire.DecodePrivateRequest(data); err == nil {
			d = x.answer(ctx, st, from, req)
		}
	}
	if errors.Is(err, wire.ErrMalformed) || errors.Is(err, wire.ErrLimit) {
		r.o.OnFault(from, fault.DocMalformed)
	}
	if err != nil {
		st.Abort()
	}
	return d
}

// answer answers a request about one document. Until the client is admitted, every failure looks as if the
// document were not here.
func (x *privateShelf) answer(ctx context.Context, st *stream.Stream, from peer.ID, req wire.Request) (member *Doc) {
	r := x.replica
	d := x.find(req.Topic)
	if d == nil || !proven.Verify(d.id, from, r.o.Host.ID(), req.Proof) {
		st.Reply(wire.Unknown)
		return nil
	}

	ctx, cancel := context.WithDeadline(ctx, st.End)
	defer cancel()
	defer st.ReplyBusyIfLate()()

	// A peer that redeems a ticket is no member yet, so redeemCard does its own checks.
	err := d.stored.GuardPeer(ctx, from, func(ctx context.Context) error {
		if req.Kind == wire.Redeem {
			return d.redeemCard(ctx, st, from, req.Secret, req.Card)
		}
		if !d.admit(ctx, st, from, req) {
			return nil
		}
		member = d.Doc
		r.set.Counts.Served.Add(1)
		switch req.Kind {
		case wire.Survey:
			return d.carrier.AnswerSurvey(ctx, st, req.Ranges)
		case wire.Push:
			return d.answerPush(ctx, st, from, req.Have)
		}
		return d.carrier.Send(ctx, st, from, req)
	})

	switch {
	case errors.Is(err, stream.ErrLate):
	case err != nil && member == nil && req.Kind != wire.Redeem:
		st.Reply(wire.Unknown)
	case err != nil:
		r.log.Info("serve document", "doc", d.id, "peer", from, "err", err)
		st.Abort()
	}
	return member
}

// admit reports whether the client of a request is a member, according to the local amendments and those in the
// request. If not, it sends the refusal.
func (d *privateDoc) admit(ctx context.Context, st *stream.Stream, from peer.ID, req wire.Request) bool {
	// The client is the connected device, or a key that has signed the request in its place, such as the recovery key.
	client, err := roster.Device(from)
	if req.Signer != nil && req.Signer.Verify(req.Proof) {
		client, err = req.Signer.Author, nil
	}
	d.tendFor(ctx, client)

	// The catalog knows the members without loading the document. Admitted lets send detect a removal during the
	// request.
	circle := d.mesh.Circle()
	st.Admitted = func() bool {
		now := d.mesh.Circle()
		return !d.Shuns(client) && (now == circle || now.Has(client))
	}
	if err == nil && circle.Has(client) {
		return true
	}

	// A stranger's request that carries no proof must not load the document.
	showsNothing := req.Signer == nil && len(req.Amendments) == 0
	if err != nil || (circle != nil && showsNothing) {
		st.Reply(wire.Unknown)
		return false
	}

	// Judge the client with the amendments that it has sent. A removed one that has sent any gets the proof of its
	// removal.
	var role commit.Role
	var removal []block.Block
	err = d.stored.Use(ctx, func(s *stored.State) (err error) {
		circle = d.mesh.Circle()
		role, err = s.Core.RoleWith(client, unseenOf(s, req.Amendments))
		if role == commit.None && len(req.Amendments) > 0 {
			removal = s.Core.RemovalProof(client)
		}
		return err
	})
	switch {
	case err == nil && role > commit.None && !d.Shuns(client):
		d.carrier.Proven().Add(from)
		return true
	case err == nil && removal != nil:
		if _, err := st.Write(wire.AppendAmendments([]byte{byte(wire.Refused)}, removal)); err != nil {
			st.Abort()
		}
	default:
		st.Reply(wire.Unknown)
	}
	return false
}

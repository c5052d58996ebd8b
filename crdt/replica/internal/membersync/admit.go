package membersync

import (
	"context"
	"crypto/ed25519"
	"errors"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

var errNoMember = errors.New("the peer is not a member of the document")

// unseenMax is how many unknown amendments are verified for one request. Each one costs an evaluation of the roster,
// and a former manager can sign any number.
const unseenMax = 512

// SendRequest asks only members. A peer that is neither a member nor introduced gets no request,
// except one that redeems a ticket. If the peer does not know this device, the request is repeated with the amendments
// that prove its membership.
func (d *Doc) SendRequest(ctx context.Context, signer ed25519.PrivateKey, to peer.ID, req wire.Request) (*stream.Stream, wire.Status, error) {
	self := d.set.Author
	if signer != nil {
		req.Signer, self = wire.Sign(signer, req.Proof), commit.AuthorOf(signer)
	}
	if req.Kind == wire.Redeem {
		return d.station.Exchange(ctx, to, wire.PrivateProtocol, req.AppendPrivate(nil))
	}

	if err := d.mayAsk(ctx, to); err != nil {
		return nil, 0, err
	}
	st, status, err := d.station.Exchange(ctx, to, wire.PrivateProtocol, req.AppendPrivate(nil))
	if err != nil || status != wire.Unknown {
		return st, status, err
	}

	// The peer does not know this device or the document. Ask again with proof of the membership.
	st.Release()
	if req.Amendments, err = stored.Query(ctx, d.stored, func(s *stored.State) []block.Block { return s.Core.Amendments() }); err != nil {
		return nil, 0, err
	}
	if len(req.Amendments) == 0 {
		return nil, 0, d.station.Refusal(to, status)
	}
	if err := d.mayAsk(ctx, to); err != nil { // the amendments may include the peer's removal by now
		return nil, 0, err
	}
	st, status, err = d.station.Exchange(ctx, to, wire.PrivateProtocol, req.AppendPrivate(nil))
	if err != nil || status != wire.Refused {
		return st, status, err
	}

	// A refusal comes with the amendments that are said to remove this device.
	defer st.Release()
	return nil, 0, d.recordRemoval(ctx, st, to, self)
}

// mayAsk checks that commits may be named to a peer.
func (d *Doc) mayAsk(ctx context.Context, p peer.ID) error {
	if d.team.HasRemoved() { // one refusal stands for all documents
		return station.ErrRemoved
	}
	if _, err := d.mesh.ReadCircle(ctx); err != nil || d.mesh.IsMember(p) {
		return err
	}
	if device, _ := roster.Device(p); d.carrier.Proven().Has(p) && !d.team.Shuns(device) {
		return nil
	}
	return errNoMember
}

// recordRemoval verifies and records the amendments by which a member refuses this device. It returns the request's error.
func (d *Doc) recordRemoval(ctx context.Context, st *stream.Stream, from peer.ID, self commit.Author) error {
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
			return d.station.Refusal(from, wire.Unknown)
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
		d.set.Log.Warn("this device was removed from a document", "doc", d.stored.ID(), "by", by)
		d.mesh.Mesh().SaveCatalog(ctx)
		d.onRemoval(unseen)
		d.set.NoteChanged()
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

// Admit reports whether the client of a request is a member, according to the local amendments and those in the
// request. If not, it sends the refusal.
func (d *Doc) Admit(ctx context.Context, st *stream.Stream, from peer.ID, req wire.Request) bool {
	// The client is the connected device, or a key that has signed the request in its place, such as the recovery key.
	client, err := roster.Device(from)
	if req.Signer != nil && req.Signer.Verify(req.Proof) {
		client, err = req.Signer.Author, nil
	}
	d.team.TendFor(ctx, client)

	// The catalog knows the members without loading the document. Admitted lets send detect a removal during the
	// request.
	circle := d.mesh.Circle()
	st.Admitted = func() bool {
		now := d.mesh.Circle()
		return !d.team.Shuns(client) && (now == circle || now.Has(client))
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
	case err == nil && role > commit.None && !d.team.Shuns(client):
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

// Introduce records the addresses of a peer that has a private document, and allows requests to it even if the local
// roster does not name it yet.
func (d *Doc) Introduce(ctx context.Context, who peer.AddrInfo) error {
	if !d.mesh.IsMember(who.ID) {
		d.carrier.Proven().Add(who.ID)
	}
	return d.mesh.Remember(ctx, who)
}

// IntroduceMember records a peer's addresses if it is a member. A failure is only logged, since they merely speed up
// finding it.
func (d *Doc) IntroduceMember(ctx context.Context, p peer.AddrInfo) {
	device, _ := roster.Device(p.ID) // the zero Author has no role
	if role, err := d.stored.Role(ctx, device); err != nil || role == commit.None || device == d.set.Author {
		return
	}
	if err := d.Introduce(ctx, p); err != nil {
		d.set.Log.Info("record peer of document", "doc", d.stored.ID(), "peer", p.ID, "err", err)
	}
}

// CheckOffer asks a peer whether it would send a document. A fetch that fails costs more: it adds an empty document, and
// erases that from the disk again.
func CheckOffer(ctx context.Context, at *station.Station, p peer.ID, id commit.ID, signer ed25519.PrivateKey) error {
	req := wire.Request{Kind: wire.Survey, Topic: wire.Topic(id), Proof: wire.Proof(id, at.Host.ID(), p)}
	if signer != nil {
		req.Signer = wire.Sign(signer, req.Proof)
	}
	ask := func() error {
		st, status, err := at.Exchange(meshsync.NoDial(ctx), p, wire.PrivateProtocol, req.AppendPrivate(nil))
		if err != nil {
			return err
		}
		st.Release()
		if status != wire.OK {
			return at.Refusal(p, status)
		}
		return nil
	}
	return retry.Do(ctx, BriefTime, station.IsBusy, func() error { return at.WithSlot(ctx, ask) })
}

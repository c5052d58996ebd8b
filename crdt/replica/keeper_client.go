package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// The pause before a keeper is asked again starts at keeperPauseMin, and doubles up to keeperPauseMax.
const (
	keeperPauseMin = 20 * time.Millisecond
	keeperPauseMax = 2 * time.Second
)

// Keepers returns the keepers of a private document, with the addresses in their grants.
func (d *Doc) Keepers(ctx context.Context) ([]peer.AddrInfo, error) {
	return ask(ctx, d, func(s *state) (list []peer.AddrInfo) {
		for _, m := range s.core.Devices() {
			if m.Keeper {
				list = append(list, roster.AddrInfo(m.Card.Device, strings.Fields(m.Addrs)))
			}
		}
		return list
	})
}

// AddKeeper makes a peer a keeper of a private document: it stores and forwards commits and attachments, and gets no
// key. It needs the manage role. The grant carries the addresses, so all members learn them; call AddKeeper again when
// they change. [Doc.Remove] removes a keeper, which then drops the document.
//
// AddKeeper fetches the peer's card, and grants nothing if the peer is unreachable or refuses the document with
// [ErrNoKeeper], [ErrNotServed] or [ErrQuota]. It returns once the keeper has the commits on disk. Attachments follow:
// see [Doc.DeliveredToKeeper].
func (d *Doc) AddKeeper(ctx context.Context, keeper peer.AddrInfo) error {
	err := d.whileOpen(ctx, func(ctx context.Context) error {
		if err := d.checkNewKeeper(ctx, keeper.ID); err != nil {
			return err
		}
		reply, err := d.petition(ctx, keeper, keep.Inquire, nil)
		if err != nil {
			return err
		}
		card, err := commit.ParseCard(reply.Card)
		if err == nil {
			err = d.grantKeeper(ctx, card, keeper)
		}
		if err != nil {
			return err
		}
		heads, err := d.Heads(ctx)
		if err == nil {
			_, err = d.petition(ctx, keeper, keep.Add, heads)
		}
		if err != nil {
			return fmt.Errorf("it has its grant, but not the whole document: %w", err)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("add keeper %s: %w", keeper.ID, err)
	}
	return nil
}

// AddKeeperCard is AddKeeper for a keeper whose card is known. It needs no connection: the keeper is offered the
// document as soon as it is reachable, and only [Doc.DeliveredToKeeper] reports a refusal.
func (d *Doc) AddKeeperCard(ctx context.Context, card commit.Card, keeper peer.AddrInfo) error {
	err := d.checkNewKeeper(ctx, keeper.ID)
	if err == nil {
		err = d.grantKeeper(ctx, card, keeper)
	}
	if err != nil {
		return fmt.Errorf("add keeper %s: %w", keeper.ID, err)
	}
	return nil
}

// whileOpen runs f with a context that Close cancels.
func (d *Doc) whileOpen(ctx context.Context, f func(context.Context) error) (err error) {
	if err := d.alive(); err != nil {
		return err
	}
	if d.editor.Inside() {
		return ErrInUpdate
	}
	ctx, call, err := d.replica.calls.Admit(ctx)
	if err != nil {
		return err
	}
	defer call.End(&err)
	return f(ctx)
}

// checkNewKeeper refuses before the peer is shown the document's members.
func (d *Doc) checkNewKeeper(ctx context.Context, p peer.ID) error {
	devices, err := d.Devices(ctx)
	if err != nil {
		return err
	}
	if !d.private {
		return fmt.Errorf("only a private document has keepers: %w", crdt.ErrVersion)
	}
	device, err := roster.Device(p)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoKeeper, err)
	}
	if !slices.ContainsFunc(devices, func(m crdt.Device) bool { return m.Card.Device == d.replica.author && m.Role >= commit.Manage }) {
		return fmt.Errorf("only a manager adds keepers: %w", crdt.ErrRole)
	}
	if slices.ContainsFunc(devices, func(m crdt.Device) bool { return m.Card.Device == device && !m.Keeper }) {
		return fmt.Errorf("the peer is a member that has the keys; a keeper must be another node: %w", ErrNoKeeper)
	}
	return nil
}

// grantKeeper makes a keeper's grant, unless the document has that very grant.
func (d *Doc) grantKeeper(ctx context.Context, card commit.Card, keeper peer.AddrInfo) error {
	if roster.Peer(card.Device) != keeper.ID {
		return fmt.Errorf("the contact card is that of another peer, %s: %w", roster.Peer(card.Device), commit.ErrMalformed)
	}
	if card.Person != commit.Person(card.Device) { // or it would be listed, and removed, as a member's device
		return fmt.Errorf("the contact card is that of a linked device; add the keeper by its address alone: %w", commit.ErrMalformed)
	}
	if h := d.replica.o.Host; len(keeper.Addrs) == 0 && h != nil {
		keeper.Addrs = h.Peerstore().Addrs(keeper.ID)
		slices.SortFunc(keeper.Addrs, ma.Multiaddr.Compare)
	}
	g := commit.Grant{Card: card, Role: commit.Read, Keeper: true}
	for _, a := range keeper.Addrs {
		if more := strings.TrimSpace(g.Addrs + " " + a.String()); len(more) <= commit.AddrsSizeMax {
			g.Addrs = more
		}
	}
	devices, err := d.Devices(ctx)
	if err != nil || slices.ContainsFunc(devices, func(m crdt.Device) bool { return m.Grant == g }) {
		return err
	}
	_, err = d.Amend(ctx, crdt.Amendment{Grants: []commit.Grant{g}})
	return err
}

// DeliveredToKeeper waits until a keeper has on disk the commits, by default the current heads, and every attachment of the
// document that this node holds. This node may then go offline, or be lost, without losing them. By default it also
// waits until linked devices can learn of the document from that keeper.
//
// It dials the keepers, and retries until ctx ends. It fails at once with [ErrNoKeeper] if the document has none, and
// with [ErrQuota], [ErrNotServed] or [ErrKeeperFailed] when every keeper has refused. The zero ID, which Update returns
// for no edits, is ignored.
func (d *Doc) DeliveredToKeeper(ctx context.Context, heads ...commit.ID) error {
	heads = slices.DeleteFunc(slices.Clone(heads), func(id commit.ID) bool { return id == commit.ID{} })
	err := d.whileOpen(ctx, func(ctx context.Context) error {
		keepers, err := d.awaitKeepers(ctx)
		keepers = slices.DeleteFunc(keepers, func(k peer.AddrInfo) bool { return k.ID == roster.Peer(d.replica.author) })
		if err != nil {
			return err
		}
		if len(keepers) == 0 {
			return fmt.Errorf("the document has %w", ErrNoKeeper)
		}
		var index *Doc
		if len(heads) == 0 {
			if index, err = d.shareNow(ctx); err != nil {
				return err
			}
		}
		if heads, err = d.headsToKeep(ctx, heads); err != nil {
			return err
		}
		return d.awaitAny(ctx, keepers, heads, index)
	})
	if err != nil {
		return fmt.Errorf("wait for a keeper: %w", err)
	}
	return nil
}

// Synced is the former name of DeliveredToKeeper.
//
// Deprecated: Use [Doc.DeliveredToKeeper].
func (d *Doc) Synced(ctx context.Context, heads ...commit.ID) error {
	return d.DeliveredToKeeper(ctx, heads...)
}

// headsToKeep checks the commits that the caller has named, or else returns the current heads.
func (d *Doc) headsToKeep(ctx context.Context, named []commit.ID) ([]commit.ID, error) {
	has, err := d.Has(ctx, named...)
	switch {
	case err != nil:
		return nil, err
	case !has:
		return nil, fmt.Errorf("a commit is not on this node: %w", crdt.ErrMissing)
	case len(named) == 0:
		return d.Heads(ctx)
	}
	return named, nil
}

// awaitAny returns nil when the first keeper has the commits and attachments, and the index, which may be nil.
func (d *Doc) awaitAny(ctx context.Context, keepers []peer.AddrInfo, heads []commit.ID, index *Doc) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error)
	for _, k := range keepers {
		go func() {
			err := d.awaitKeeper(ctx, k, heads)
			if err == nil && index != nil {
				err = index.awaitIndex(ctx, k)
			}
			if err != nil {
				err = fmt.Errorf("keeper %s: %w", k.ID, err)
			}
			results <- err
		}()
	}
	var errs []error
	for range keepers {
		if err := <-results; err != nil {
			errs = append(errs, err)
		} else {
			cancel()
		}
	}
	if len(errs) < len(keepers) {
		return nil
	}
	return errors.Join(errs...)
}

// errUnsent is the reason why awaitKeeper goes on while the keeper is reachable.
var errUnsent = errors.New("the keeper has the edits, and is still fetching attachments")

// awaitKeeper asks one keeper until it has everything, or refuses.
func (d *Doc) awaitKeeper(ctx context.Context, keeper peer.AddrInfo, heads []commit.ID) error {
	var last error
	for pause := keeperPauseMin; ; pause = min(2*pause, keeperPauseMax) {
		err := d.checkKeeper(ctx, keeper, heads)
		if _, refused := errors.AsType[keeperRefusal](err); err == nil || refused || errors.Is(err, ErrOffline) || d.forgotten() {
			return err
		}
		if errors.Is(err, errUnsent) {
			pause = keeperPauseMin // the keeper has waited already
		}
		if ctx.Err() == nil {
			last = err
		}
		if !backoff.Sleep(ctx, pause) {
			return fmt.Errorf("%v: %w", cmp.Or(last, errors.New("no answer")), ctx.Err())
		}
	}
}

// checkKeeper returns nil if a keeper has the commits, and the attachments that this node could give it.
func (d *Doc) checkKeeper(ctx context.Context, keeper peer.AddrInfo, heads []commit.ID) error {
	var reply keep.Reply
	for part := range slices.Chunk(heads, keep.HeadsMax) {
		var err error
		if reply, err = d.petition(ctx, keeper, keep.Await, part); err != nil {
			return err
		}
	}
	var unsent error
	if len(reply.Lacks) == keep.LacksMax { // the list is cut off
		unsent = errUnsent
	}
	for _, x := range reply.Lacks {
		if store := d.replica.o.Keep.Attachments; store == nil || !store.Holds(ctx, x.Root) {
			continue
		}
		if unsent = errUnsent; x.Status != keep.Pending {
			return fmt.Errorf("it has the edits, but not an attachment: %w", keeperRefusal(x.Status))
		}
	}
	return cmp.Or(ctx.Err(), unsent)
}

// petition sends a request until the keeper's answer is final. Any status but OK is a refusal.
func (d *Doc) petition(ctx context.Context, keeper peer.AddrInfo, kind keep.Kind, heads []commit.ID) (keep.Reply, error) {
	q := keep.Request{Kind: kind, Doc: d.id, Heads: heads[:min(len(heads), keep.HeadsMax)]}
	for pause := keeperPauseMin; ; pause = min(2*pause, keeperPauseMax) {
		reply, err := d.petitionOnce(ctx, keeper, q)
		switch {
		case err != nil:
			return reply, cmp.Or(ctx.Err(), err)
		case reply.Status == keep.OK:
			return reply, nil
		case reply.Status != keep.Pending:
			return reply, keeperRefusal(reply.Status)
		case pause == keeperPauseMax:
			return reply, errors.New("the keeper is busy, or cannot pull from this node")
		case !backoff.Sleep(ctx, pause):
			return reply, ctx.Err()
		}
	}
}

func (d *Doc) petitionOnce(ctx context.Context, keeper peer.AddrInfo, q keep.Request) (keep.Reply, error) {
	h := d.replica.o.Host
	if !d.replica.Online() {
		return keep.Reply{}, ErrOffline
	}
	if err := redial.Dial(ctx, h, keeper); err != nil && redial.Direct(ctx, h, keeper.ID) != nil || !redial.Connected(h, keeper.ID) {
		return keep.Reply{}, fmt.Errorf("%w: %w", ErrUnreachable, cmp.Or(err, errors.New("the connection has closed")))
	}
	var reply keep.Reply
	err := redial.Across(ctx, h, keeper.ID, func() (err error) { reply, err = d.petitionConnected(ctx, keeper, q); return err })
	return reply, err
}

func (d *Doc) petitionConnected(ctx context.Context, keeper peer.AddrInfo, q keep.Request) (keep.Reply, error) {
	h := d.replica.o.Host
	s, err := h.NewStream(ctx, keeper.ID, keep.Protocol)
	if redial.Unsupported(err) {
		return keep.Reply{}, keeperRefusal(keep.NotKeeper)
	}
	if err != nil {
		return keep.Reply{}, err
	}
	abort := func() { _ = s.Reset() } // it fails only if the stream has ended
	defer abort()
	defer context.AfterFunc(ctx, abort)()
	defer time.AfterFunc(redial.QuietTime, func() { redial.Probe(ctx, h, keeper.ID) }).Stop()
	_ = s.SetDeadline(time.Now().Add(stream.Timeout + 2*stream.IdleTimeout)) // the keeper pulls before it answers
	reply, err := d.converse(ctx, keep.NewConn(s), q, keeper.ID)
	if errors.Is(err, keep.ErrMalformed) {
		d.replica.o.Judge.Report(keeper.ID, FaultMalformed)
	}
	return reply, err
}

// converse sends a request, and the amendments that the keeper asks for.
func (d *Doc) converse(ctx context.Context, c *keep.Conn, q keep.Request, keeper peer.ID) (reply keep.Reply, err error) {
	if err = c.WriteRequest(q); err == nil {
		reply, err = c.ReadReply()
	}
	if err != nil || reply.Status != keep.ShowFirst {
		return reply, err
	}
	amendments, err := ask(ctx, d, func(s *state) []block.Block { return s.core.Amendments() })
	if err != nil || len(amendments) == 0 {
		return reply, cmp.Or(err, ErrEmpty)
	}
	if device, _ := roster.Device(keeper); q.Kind == keep.Dismiss { // a dismissal goes to a former member, whose key is known
		amendments = keep.UpToRemoval(amendments, device)
	}
	if err = c.WriteAmendments(amendments[:1]); err == nil {
		reply, err = c.ReadReply()
	}
	if err != nil || reply.Status != keep.ShowAll {
		return reply, err
	}
	if err = c.WriteAmendments(amendments[1:]); err != nil {
		return reply, err
	}
	return c.ReadReply()
}

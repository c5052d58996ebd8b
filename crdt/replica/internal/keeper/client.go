package keeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/silence"
)

// The pause before a keeper is asked again starts at pauseMin, and doubles up to pauseMax.
const (
	pauseMin = 20 * time.Millisecond
	pauseMax = 2 * time.Second
)

// Original is a member's copy of a document.
type Original interface {
	Doc
	Private() bool
	Heads(context.Context) ([]commit.ID, error)
	Amend(context.Context, crdt.Amendment) (commit.ID, error)
	// Introduce records a member's addresses for sync.
	Introduce(context.Context, peer.AddrInfo) error
	// NeedsKeeping reports whether a device is its keeper, and should have it. One may drop a deleted document.
	NeedsKeeping(context.Context, commit.Author) bool
}

// Client is a device as the user of keepers. It is safe for concurrent use.
type Client struct {
	o       Options
	self    commit.Author
	find    func(commit.ID) Original
	notices *keep.Notices
	wake    chan struct{} // a token when a notice may lack a courier
	doubted chan struct{} // a token when there are doubts

	mu       sync.Mutex // guards the following; no other lock is taken under it
	couriers map[commit.Author]*courier
	doubts   map[commit.Author]commit.ID // the document to check at each keeper
}

// OpenClient reads the notices that are due. find is like [Library.Find].
func OpenClient(ctx context.Context, o Options, find func(commit.ID) Original) (*Client, error) {
	notices, err := keep.OpenNotices(ctx, o.Records)
	return &Client{
		o: o, self: commit.AuthorOf(o.Key), find: find, notices: notices,
		wake: make(chan struct{}, 1), couriers: make(map[commit.Author]*courier),
		doubted: make(chan struct{}, 1), doubts: make(map[commit.Author]commit.ID),
	}, err
}

// Add fetches a peer's card, makes it a keeper unless it refuses, and waits until it has the commits.
func (cl *Client) Add(ctx context.Context, d Original, keeper peer.AddrInfo) error {
	if err := cl.checkNewKeeper(ctx, d, keeper.ID); err != nil {
		return err
	}
	reply, err := cl.request(ctx, d, keeper, keep.Inquire, nil)
	if err != nil {
		return err
	}
	card, err := commit.ParseCard(reply.Card)
	if err == nil {
		err = cl.grantKeeper(ctx, d, card, keeper)
	}
	if err != nil {
		return err
	}
	return cl.Send(ctx, d, keeper)
}

// Send waits until a keeper that has its grant has the commits, even if its operator has dropped the document.
func (cl *Client) Send(ctx context.Context, d Original, keeper peer.AddrInfo) error {
	heads, err := d.Heads(ctx)
	if err == nil {
		_, err = cl.request(ctx, d, keeper, keep.Add, heads)
	}
	if err != nil {
		return fmt.Errorf("it has its grant, but not the whole document: %w", err)
	}
	return nil
}

// AddCard makes a peer a keeper without asking it.
func (cl *Client) AddCard(ctx context.Context, d Original, card commit.Card, keeper peer.AddrInfo) error {
	if err := cl.checkNewKeeper(ctx, d, keeper.ID); err != nil {
		return err
	}
	return cl.grantKeeper(ctx, d, card, keeper)
}

// AddLater has Run call Add until it succeeds, also after a restart.
func (cl *Client) AddLater(ctx context.Context, d Original, keeper peer.AddrInfo) error {
	if err := cl.checkNewKeeper(ctx, d, keeper.ID); err != nil {
		return err
	}
	x := keep.Notice{Doc: d.ID(), Kind: keep.Inquire, Since: time.Now()}
	x.Keeper, _ = roster.Device(keeper.ID) // it is checked
	for _, a := range maddr.WithoutTwins(keeper.Addrs) {
		x.Addrs += a.String() + " "
	}
	defer notify.Send(cl.wake)
	return cl.notices.Add(ctx, x)
}

// Adding reports whether a keeper of AddLater is still due.
func (cl *Client) Adding(doc commit.ID) bool { return len(cl.notices.Inquiries(doc)) > 0 }

// inquire makes one attempt for AddLater. A device that is no longer a manager gives up.
func (cl *Client) inquire(ctx context.Context, d Original, x keep.Notice) error {
	if err := cl.Add(ctx, d, roster.AddrInfo(x.Keeper, strings.Fields(x.Addrs))); err != nil && !errors.Is(err, crdt.ErrRole) {
		return fmt.Errorf("add keeper %s: %w", roster.Peer(x.Keeper), err)
	}
	return cl.notices.Done(ctx, x)
}

// checkNewKeeper checks that this device may add the peer as a keeper, before the peer is shown the document's members.
func (cl *Client) checkNewKeeper(ctx context.Context, d Original, p peer.ID) error {
	devices, err := read(ctx, d, roster.Of)
	if err != nil {
		return err
	}
	if !d.Private() {
		return fmt.Errorf("only a private document has keepers: %w", crdt.ErrVersion)
	}
	device, err := roster.Device(p)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNoKeeper, err)
	}
	if !slices.ContainsFunc(devices, func(m crdt.Device) bool { return m.Card.Device == cl.self && m.Role >= commit.Manage }) {
		return fmt.Errorf("only a manager adds keepers: %w", crdt.ErrRole)
	}
	if slices.ContainsFunc(devices, func(m crdt.Device) bool { return m.Card.Device == device && !m.Keeper }) {
		return fmt.Errorf("the peer is a member that has the keys; a keeper must be another node: %w", ErrNoKeeper)
	}
	return nil
}

// grantKeeper makes a keeper's grant, unless the document has that very grant.
func (cl *Client) grantKeeper(ctx context.Context, d Original, card commit.Card, keeper peer.AddrInfo) error {
	if roster.Peer(card.Device) != keeper.ID {
		return fmt.Errorf("the contact card is that of another peer, %s: %w", roster.Peer(card.Device), commit.ErrMalformed)
	}
	if card.Person != commit.Person(card.Device) { // or it would be listed, and removed, as a member's device
		return fmt.Errorf("the contact card is that of a linked device; add the keeper by its address alone: %w", commit.ErrMalformed)
	}
	if h := cl.o.Host; len(keeper.Addrs) == 0 && h != nil {
		keeper.Addrs = h.Peerstore().Addrs(keeper.ID)
		slices.SortFunc(keeper.Addrs, ma.Multiaddr.Compare)
	}
	g := commit.Grant{Card: card, Role: commit.Read, Keeper: true}
	for _, a := range keeper.Addrs {
		if more := strings.TrimSpace(g.Addrs + " " + a.String()); len(more) <= commit.AddrsSizeMax {
			g.Addrs = more
		}
	}
	devices, err := read(ctx, d, roster.Of)
	if err != nil || slices.ContainsFunc(devices, func(m crdt.Device) bool { return m.Grant == g }) {
		return err
	}
	_, err = d.Amend(ctx, crdt.Amendment{Grants: []commit.Grant{g}})
	return err
}

// request sends a request until the keeper's answer is final. Any status but OK is a refusal.
func (cl *Client) request(ctx context.Context, d Original, keeper peer.AddrInfo, kind keep.Kind, heads []commit.ID) (keep.Reply, error) {
	q := keep.Request{Kind: kind, Doc: d.ID(), Heads: heads[:min(len(heads), keep.HeadsMax)]}
	device, _ := roster.Device(keeper.ID) // the zero key is no member
	for pause := pauseMin; ; pause = backoff.Delay(pause, pauseMax, 1) {
		reply, err := cl.requestOnce(ctx, d, keeper, q)
		cl.noteAnswer(ctx, d, device, kind, reply, err)
		switch {
		case err != nil:
			return reply, cmp.Or(ctx.Err(), err)
		case reply.Status == keep.OK:
			return reply, nil
		case reply.Status != keep.Pending:
			return reply, Refusal(reply.Status)
		case pause == pauseMax:
			return reply, errors.New("the keeper is busy, or cannot pull from this node")
		case !backoff.Sleep(ctx, pause):
			return reply, ctx.Err()
		}
	}
}

func (cl *Client) requestOnce(ctx context.Context, d Original, keeper peer.AddrInfo, q keep.Request) (keep.Reply, error) {
	h := cl.o.Host
	if !cl.o.Online() {
		return keep.Reply{}, netswitch.ErrOffline
	}
	dialErr := redial.Dial(ctx, h, keeper)
	undialled := dialErr != nil && redial.Direct(ctx, h, keeper.ID) != nil
	if undialled || !redial.Connected(h, keeper.ID) {
		return keep.Reply{}, fmt.Errorf("%w: %w", stream.ErrUnreachable, cmp.Or(dialErr, errors.New("the connection has closed")))
	}
	var reply keep.Reply
	err := redial.Across(ctx, h, keeper.ID, func() (err error) { reply, err = cl.requestConnected(ctx, d, keeper, q); return err })
	return reply, err
}

func (cl *Client) requestConnected(ctx context.Context, d Original, keeper peer.AddrInfo, q keep.Request) (keep.Reply, error) {
	h := cl.o.Host
	s, err := cl.openStream(ctx, d, keeper.ID)
	if err != nil {
		return keep.Reply{}, err
	}
	abort := func() { _ = s.Reset() } // it fails only if the stream has ended
	defer abort()
	defer context.AfterFunc(ctx, abort)()
	defer time.AfterFunc(silence.QuietTime, func() { liveness.Expect(h, keeper.ID) }).Stop()
	_ = s.SetDeadline(time.Now().Add(stream.Timeout + 2*stream.IdleTimeout)) // the keeper pulls before it answers
	reply, err := cl.exchange(ctx, d, keep.NewConn(s), q, keeper.ID)
	if errors.Is(err, keep.ErrMalformed) {
		cl.o.OnFault(keeper.ID, fault.DocMalformed)
	}
	return reply, err
}

// openStream opens a stream of the protocol that a document needs. A peer that lacks it is no keeper.
func (cl *Client) openStream(ctx context.Context, d Original, keeper peer.ID) (network.Stream, error) {
	delegated, err := read(ctx, d, roster.IsDelegated)
	if err != nil {
		return nil, err
	}
	needed := protocol.ID(keep.Protocol)
	if delegated {
		needed = keep.DelegatedProtocol
	}

	s, err := cl.o.Host.NewStream(ctx, keeper, needed)
	if redial.Unsupported(err) {
		return nil, Refusal(keep.NotKeeper)
	}
	return s, err
}

// exchange sends a request, and the amendments that the keeper asks for.
func (cl *Client) exchange(ctx context.Context, d Original, c *keep.Conn, q keep.Request, keeper peer.ID) (reply keep.Reply, err error) {
	if err = c.WriteRequest(q); err == nil {
		reply, err = c.ReadReply()
	}
	if err != nil || reply.Status != keep.ShowFirst {
		return reply, err
	}
	amendments, err := read(ctx, d, (*crdt.Doc).Amendments)
	if err != nil || len(amendments) == 0 {
		return reply, cmp.Or(err, store.ErrEmpty)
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

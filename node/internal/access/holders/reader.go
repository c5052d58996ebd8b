package holders

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/base/recycle"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/outage"
)

// endedTicketsMax limits the retries of one block after its ticket turns out to have ended. Each share of the same
// content may have left such a ticket.
const endedTicketsMax = 8

// A Reader is the network part of a fetch. It asks for each block in the way that it was reached: by the ticket of
// the node that links to it, by its own ticket or label, or in public. It is safe for concurrent use.
type Reader struct {
	h          *Holders
	newSession func(*heldTicket) *session
	open       *session                // for public blocks, and those of legacy tickets
	public     *publicFetch            // nil unless it reads for a stranger
	hold       func(access.Scope)      // keeps a ticket for as long as the fetch lasts
	first      atomic.Pointer[cid.Cid] // see Begin

	fallbackOnce sync.Once
	fallback     *session // see fallbackFor

	entries entries // see ticketless.go

	mu       sync.Mutex // guards the following fields
	sessions map[access.Scope]*session
	last     *session         // the session that was asked last
	linked   map[string]route // by multihash, where the route of the linking node differs from the block's own
	named    cid.Cid          // see enter

	repairsPrivate bool // see Repair
}

// NewReader starts a fetch on an online node. The fetch lasts until ctx ends. observe, if not nil, is
// passed to exchange.Session.Observe. Unless the view is the owner's, the fetch acts for a stranger, and treats
// the blocks that the view hides as missing.
func (h *Holders) NewReader(ctx context.Context, view access.View, observe func(peer.ID, cid.Cid, int)) *Reader {
	r := &Reader{h: h, sessions: make(map[access.Scope]*session), linked: make(map[string]route)}
	r.entries = newEntries()
	r.hold = func(scope access.Scope) { context.AfterFunc(ctx, h.hold(scope)) }
	r.newSession = func(t *heldTicket) *session {
		ctx, cancel := ctx, context.CancelFunc(nil)
		if t != nil {
			ctx, cancel = context.WithCancel(ctx)
		}
		s := &session{Session: h.net.Exchange.Session(ctx), ticket: t, done: ctx.Done(), cancel: cancel}
		if patience := redial.PatienceOf(ctx); patience.Limit > 0 {
			s.wait = h.waits.New(outage.Fetch{Session: s.Session, Done: s.done, Patience: patience, Root: r.root, DAG: &s.dag, Ticket: h.awaited(t)})
		}
		if observe != nil {
			s.Observe(observe)
		}
		return s
	}
	r.open = r.newSession(nil)
	r.last = r.open
	if view.Reader() != access.Owner {
		r.public = newPublicFetch(r, view, r.open)
	}
	return r
}

func (r *Reader) route(c cid.Cid) route {
	r.mu.Lock()
	linked, ok := r.linked[string(c.Hash())]
	r.mu.Unlock()
	if ok {
		return linked
	}
	return r.h.route(c)
}

func (r *Reader) link(c cid.Cid, way route) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.linked[string(c.Hash())] = way
}

// Begin notes that the blocks which are asked for may be below c. Those of a legacy ticket have no labels, and this
// keeps their CIDs from the DHT.
func (r *Reader) Begin(c cid.Cid) {
	way := r.h.route(c)
	isFirst := r.first.Load() == nil && r.first.CompareAndSwap(nil, new(c))
	if isFirst && way.label.Origin == access.Ticket && r.public == nil {
		r.hold(way.label.Scope) // it may read stored blocks for long, before it needs a session
	}
	if way.unlisted && !way.private {
		key, _ := r.h.searchKey(c)
		r.open.SearchBy(key)
	}
}

// root returns the CID that the fetch began with, whose providers probably have the rest.
func (r *Reader) root() cid.Cid {
	if c := r.first.Load(); c != nil {
		return *c
	}
	return cid.Undef
}

// Repair notes that c is fetched on its own because it was lost, and so must be traced back to its ticket.
func (r *Reader) Repair(ctx context.Context, c cid.Cid) {
	status := r.h.o.Blocks.SettledStatus(ctx, c)
	if status.Public {
		return
	}
	private := status.Origin != access.Unlabelled
	t := r.h.ticketReaching(ctx, c, func(t *heldTicket) bool { return t.issued || (!private && !t.Proof) })
	if t != nil && !t.Proof {
		r.Begin(t.Root)
	} else if t != nil {
		r.link(c, routeOf(t))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.repairsPrivate = r.repairsPrivate || private
}

// Read notes a block that the fetch has read, from the store or the network. Its links inherit its route, and its
// label before they can be asked for.
func (r *Reader) Read(ctx context.Context, b block.Block) {
	if b.Cid().Type() == cid.Raw || r.public != nil {
		return
	}

	r.h.o.Blocks.SettledStatus(ctx, b.Cid()) // waits until the labels know whether a pin makes it public
	way := r.routeBelow(ctx, b.Cid())
	if !way.private && r.h.o.Blocks.Empty() {
		return
	}

	links, _ := codec.Links(b) // the caller reports a block that cannot be parsed
	t := lookup(r.h, func(ring keyring) *heldTicket { return ring.byScope[way.label.Scope] })
	label := way.label
	if t != nil {
		label = t.label()
	}
	if !way.private {
		way = route{}
	} else if len(links) > 0 && !way.entry.Defined() {
		r.enter(b.Cid())
	}

	// The reader remembers a link's route only where it differs from the one that the link has by itself.
	for _, l := range links {
		if way.private {
			r.h.o.Blocks.Claim(ctx, label, l.Cid)
		}
		own := r.h.route(l.Cid)
		otherTicket := way.private && own.label != label
		if own.private != way.private || otherTicket || way.entry.Defined() {
			r.link(l.Cid, way)
		}
	}
}

// sessionFor returns the session in which a missing block is asked for, after labelling the block if that is private.
func (r *Reader) sessionFor(ctx context.Context, c cid.Cid) (*session, error) {
	r.h.o.Blocks.SettledStatus(ctx, c) // waits until the labels know whether a pin makes it public
	way := r.route(c)
	var t *heldTicket
	if way.private && !way.entry.Defined() {
		t = r.h.ticketFor(ctx, way, c)
	}
	if t == nil && way.private && !r.mayAskInPublic(ctx, c, way) {
		return nil, &refusal{errNoTicket}
	}

	r.mu.Lock()
	s := r.open
	switch {
	case t != nil && t.Proof:
		s = r.sessionOf(t)
	case way.private && !way.entry.Defined() && (t != nil || !r.named.Defined()):
		// A legacy share has it, or the caller has named a block of which only a label is left.
		r.linked[string(c.Hash())] = route{}
	}
	r.last = s
	r.mu.Unlock()
	if s != r.open {
		r.h.o.Blocks.Claim(ctx, t.label(), c)
	}
	return s, nil
}

// sessionOf returns the session of a ticket. It is called with mu held.
func (r *Reader) sessionOf(t *heldTicket) *session {
	if r.sessions[t.scope] == nil {
		s := r.newSession(t)
		r.h.restrict(s)
		r.sessions[t.scope] = s
	}
	return r.sessions[t.scope]
}

// retire reports whether a session was ended because its ticket ended, and has the next block take a new session. That one
// asks the issuer, which may have published the content since.
func (r *Reader) retire(s *session) bool {
	if !notify.Closed(s.done) {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sessions[s.ticket.scope] == s {
		delete(r.sessions, s.ticket.scope)
	}
	return true
}

// fallbackFor returns the session of a valid ticket for a block that a pin has made public here, or nil. The block may
// be private everywhere else. Starting the session proves the ticket, so its holders answer public wants too.
func (r *Reader) fallbackFor(ctx context.Context, c cid.Cid) *session {
	if !r.h.o.Blocks.Status(c).Public {
		return nil
	}
	r.fallbackOnce.Do(func() {
		if t := r.h.ticketReaching(ctx, c, func(t *heldTicket) bool { return t.Proof && t.ended() == nil }); t != nil {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.fallback = r.sessionOf(t)
		}
	})
	return r.fallback
}

// Get fetches a block that the store lacks, or that the view hides. It may give the bytes to loan, unless that is nil or
// the fetch is public, and then returns the zero block.
func (r *Reader) Get(ctx context.Context, c cid.Cid, loan *recycle.Loan) (block.Block, error) {
	if r.public != nil {
		return r.public.get(ctx, c)
	}

	s, err := r.sessionFor(ctx, c)
	if err != nil {
		return block.Block{}, err
	}
	fallback := r.fallbackFor(ctx, c)
	b, err := s.get(ctx, c, loan)
	// If the session's ticket has ended during the fetch, try again on a new session.
	for i := 0; i < endedTicketsMax && errors.As(err, new(*refusal)) && r.retire(s); i++ {
		if s, err = r.sessionFor(ctx, c); err != nil {
			return b, err
		}
		b, err = s.get(ctx, c, loan)
	}

	if fallback != nil && fallback != s && errors.Is(err, block.ErrNotFound) {
		if b, err := fallback.get(ctx, c, loan); err == nil { // it also finds holders that are not connected
			return b, nil
		}
	}
	return b, err
}

// Prefetch has missing blocks fetched that Get will be asked for soon.
func (r *Reader) Prefetch(ctx context.Context, cids ...cid.Cid) {
	cids = slices.DeleteFunc(slices.Clone(cids), func(c cid.Cid) bool { return !c.Defined() })
	if r.public != nil {
		r.public.prefetch(ctx, cids)
		return
	}

	bySession := make(map[*session][]cid.Cid)
	for _, c := range cids {
		if s, err := r.sessionFor(ctx, c); err == nil { // Get reports it
			bySession[s] = append(bySession[s], c)
		}
	}
	for s, cids := range bySession {
		s.Prefetch(ctx, cids...)
	}
}

// FetchDAG starts to fetch a DAG as a whole, and looks for other holders of its ticket.
func (r *Reader) FetchDAG(ctx context.Context, root cid.Cid, o exchange.FetchOptions) {
	if r.public == nil {
		if s, err := r.sessionFor(ctx, root); err == nil { // Get reports it
			r.fetchDAG(ctx, s, root, o)
		}
		return
	}

	// A swarm would walk the private nodes in the store, and name their missing leaves. So those go block by block.
	if !r.public.view.Hides(ctx, root) && !r.h.o.Blocks.Secret(root) {
		r.public.begin(ctx)
		r.fetchDAG(ctx, r.open, root, o)
	}
}

func (r *Reader) fetchDAG(ctx context.Context, s *session, root cid.Cid, o exchange.FetchOptions) {
	t := s.ticket
	if way := r.h.route(root); t == nil && way.unlisted && !way.private {
		t = r.h.ticketFor(ctx, way, root)
	}
	if before := s.dag.Swap(&root); t != nil && t.ended() == nil && !r.h.followed(t) && (before == nil || *before != root) {
		r.h.startRendezvous(t, s.done)
	}
	s.FetchDAG(root, o)
}

// Progress returns the progress of the session that was asked last, with the blocks and bytes of all sessions.
func (r *Reader) Progress() exchange.Progress {
	r.mu.Lock()
	s, sessions := r.last, slices.AppendSeq([]*session{r.open}, maps.Values(r.sessions))
	r.mu.Unlock()
	p := s.Progress()
	for _, other := range sessions {
		if other != s {
			more := other.Progress()
			p.Blocks, p.Bytes = p.Blocks+more.Blocks, p.Bytes+more.Bytes
			p.Arriving += more.Arriving
		}
	}
	if s.wait != nil {
		p.Phase = cmp.Or(s.wait.Phase(), p.Phase)
	}
	return p
}

// Flush returns nil when every block that was fetched is in the store.
func (r *Reader) Flush(ctx context.Context) error {
	r.mu.Lock()
	sessions := slices.AppendSeq([]*session{r.open}, maps.Values(r.sessions))
	r.mu.Unlock()
	for _, s := range sessions {
		if err := s.Flush(ctx); err != nil {
			return err
		}
	}
	return nil
}

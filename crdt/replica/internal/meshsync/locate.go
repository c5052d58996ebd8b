package meshsync

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// informantsMax is how many connected members are asked for the addresses of another.
	informantsMax = 3
	// searchTimeout bounds the search for a member. A DHT lookup behind a home router takes that long.
	searchTimeout = 30 * time.Second
	// SilenceMax is how long a caller waits for a member that does not answer.
	SilenceMax = 8 * time.Second
)

// dialler drives the schedule of dials for one Run.
type dialler struct {
	mesh *Mesh

	mu    sync.Mutex // guards dials; the catalog's lock is taken under it
	dials *mesh.Dials
}

func newDialler(m *Mesh) *dialler {
	return &dialler{mesh: m, dials: mesh.NewDials(rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))}
}

// dialDue starts the dials that are due, and returns the time until the next.
func (l *dialler) dialDue(online map[commit.Author]bool) (wait time.Duration) {
	m := l.mesh
	m.partners.mu.Lock()
	urgent := slices.Collect(maps.Keys(m.partners.urgent))
	clear(m.partners.urgent)
	m.partners.mu.Unlock()
	if m.o.Locator == nil {
		return m.o.Interval
	}

	// Dials that failed while the host had no connection at all say nothing about the members, so their backoff
	// restarts when it gets one.
	alone := len(m.o.Station.Host.Network().Peers()) == 0
	l.mu.Lock()
	if m.partners.alone.Swap(alone) && !alone {
		l.dials.Hurry(time.Now())
	}
	if m.partners.restarted.Swap(false) {
		l.dials.Restart()
	}
	dials := withTable(m, func(t *mesh.Table) (dials []mesh.Dial) {
		dials, wait = l.dials.Plan(time.Now(), t, online, urgent)
		return dials
	})
	l.mu.Unlock()

	for _, dial := range dials {
		m.o.Station.Background(func(ctx context.Context) {
			err := m.locate(ctx, dial)
			if err != nil && ctx.Err() == nil {
				m.o.Set.Log.Debug("dial a member of a document", "member", dial.To, "err", err)
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			l.dials.End(time.Now(), dial.To, err == nil)
			notify.Send(m.partners.wake)
		})
	}
	return wait
}

// DialSoon schedules dials to the absent neighbours in a circle, since they have missed an edit.
func (m *Mesh) DialSoon(c *mesh.Circle) {
	s := &m.partners
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.o.Locator != nil && m.o.Station.Running() {
		s.urgent[c] = true
		notify.Send(s.wake)
	}
}

// locate connects to a member at its remembered addresses. If that fails and the dial asks for a search, it tries the
// addresses that other members and the Locator know.
func (m *Mesh) locate(ctx context.Context, dial mesh.Dial) (err error) {
	defer func(ctx context.Context) { m.noteDial(ctx, dial.To, err) }(ctx)
	p := roster.Peer(dial.To)
	shares := func(doc commit.ID) bool {
		return withTable(m, func(t *mesh.Table) bool { return t.Circle(doc).Has(dial.To) })
	}
	tried := m.o.Addresses.Get(dial.To)
	err = m.o.Locator.Dial(ctx, peer.AddrInfo{ID: p, Addrs: tried}, shares)
	if err == nil || !dial.Search || errors.Is(err, dialerr.ErrNoHole) || dialerr.Of(err) == dialerr.Banned {
		return err
	}

	// Search: ask connected members first, which is cheaper than the Locator's lookup. No address is dialled twice.
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	try := func(addrs []ma.Multiaddr) bool {
		addrs = slices.DeleteFunc(addrs, func(a ma.Multiaddr) bool { return slices.ContainsFunc(tried, a.Equal) })
		if len(addrs) > 0 {
			tried = append(tried, addrs...)
			err = m.o.Locator.Dial(ctx, peer.AddrInfo{ID: p, Addrs: addrs}, shares)
		}
		return redial.Connected(m.o.Station.Host, p)
	}

	for _, informant := range m.informants(dial.To) {
		if try(m.requestAddrs(ctx, informant, dial.To)) {
			return nil
		}
	}
	addrs, unfound := m.o.Locator.Find(ctx, p, shares)
	if try(addrs) {
		return nil
	}
	return errors.Join(err, unfound)
}

// informants returns some connected members that share a document with the given member.
func (m *Mesh) informants(of commit.Author) (list []peer.ID) {
	m.partners.mu.Lock()
	all := slices.Collect(maps.Values(m.partners.all))
	m.partners.mu.Unlock()
	for _, p := range all {
		if len(list) < informantsMax && withTable(m, func(t *mesh.Table) bool { return t.Together(p.author, of) }) {
			list = append(list, p.id)
		}
	}
	return list
}

// Reachable returns the connected neighbours in a circle. If there is none, it dials until one answers.
func (d *Doc) Reachable(ctx context.Context, c *mesh.Circle) (list []peer.ID) {
	m := d.mesh
	connected := func(a commit.Author) bool { return redial.Connected(m.o.Station.Host, roster.Peer(a)) }
	if !m.o.Station.Online() {
		return nil
	}
	if m.o.Locator != nil && len(c.Neighbours(connected)) == 0 {
		ctx, cancel := context.WithTimeout(ctx, SilenceMax)
		defer cancel()
		var dials sync.WaitGroup
		remembered := c.Neighbours(func(a commit.Author) bool { return len(m.o.Addresses.Get(a)) > 0 })
		for _, a := range c.Neighbours(func(a commit.Author) bool { return len(remembered) < mesh.Degree || slices.Contains(remembered, a) }) {
			dials.Go(func() {
				if m.locate(ctx, mesh.Dial{To: a, Search: true}) == nil {
					cancel()
				}
			})
		}
		dials.Wait()
	}
	for _, a := range c.Neighbours(connected) {
		list = append(list, roster.Peer(a))
	}
	return list
}

// Search looks for a member that is not connected, which may be at the addresses of p. Without a Locator it does nothing.
// A member that answers gets the time that its handshake or hole punch needs. The error is [dialerr.ErrNoHole] if
// only a limited relay has reached it.
func (m *Mesh) Search(ctx context.Context, device commit.Author, p peer.AddrInfo) error {
	if m.o.Locator == nil || redial.Connected(m.o.Station.Host, p.ID) {
		return nil
	}
	unremembered := m.o.Addresses.Remember(ctx, p)

	search, cancel := redial.Within(ctx, m.o.Station.Host, p.ID, SilenceMax)
	defer cancel()
	err := netpath.Err(search, m.locate(search, mesh.Dial{To: device, Search: true}))
	if m.o.Station.Host.Network().Connectedness(p.ID) == network.Limited {
		err = m.awaitPunch(ctx, p.ID)
	}
	return errors.Join(unremembered, err)
}

// awaitPunch waits for a direct connection to a relayed peer. The end of its circuit, or of ctx, is a failed punch too.
func (m *Mesh) awaitPunch(ctx context.Context, p peer.ID) error {
	_ = redial.Direct(ctx, m.o.Station.Host, p) // the connection shows the outcome
	if redial.Connected(m.o.Station.Host, p) {
		return nil
	}
	return errors.Join(dialerr.ErrNoHole, ctx.Err())
}

// NoDial returns a context whose streams use existing connections only, so that the dialler alone schedules dials.
func NoDial(ctx context.Context) context.Context {
	return network.WithNoDial(ctx, "the member was connected")
}

// AnswerLocate sends a member the addresses of other members of its documents.
func (m *Mesh) AnswerLocate(st *stream.Stream, from peer.ID, request []byte) error {
	wanted, err := wire.DecodeLocate(request)
	if err != nil {
		return err
	}
	asker, _ := roster.Device(from) // the zero key is no member
	answer := []byte{byte(wire.OK)}
	for _, a := range wanted {
		var addrs []ma.Multiaddr
		if withTable(m, func(t *mesh.Table) bool { return t.Together(asker, a) }) {
			addrs = m.o.Addresses.Current(a)
		}
		answer = wire.AppendAddrs(answer, maddr.WithoutTwins(addrs))
	}
	_, err = st.Write(answer)
	return err
}

// requestAddrs asks a connected member for the addresses of another one. After a failure it returns none.
func (m *Mesh) requestAddrs(ctx context.Context, from peer.ID, of commit.Author) []ma.Multiaddr {
	ctx, cancel := context.WithTimeout(NoDial(ctx), newsTimeout)
	defer cancel()
	st, status, err := m.o.Station.Exchange(ctx, from, wire.PrivateProtocol, wire.AppendLocate(nil, []commit.Author{of}))
	if err != nil {
		return nil
	}
	defer st.Release()
	data, err := st.Rest(wire.LocationsSizeMax)
	if err != nil || status != wire.OK {
		return nil
	}
	lists, err := wire.DecodeAddrs(data, 1)
	if err != nil {
		m.o.Set.OnFault(from, fault.DocMalformed)
		return nil
	}
	return lists[0]
}

// Remember durably records where a member of the document is.
func (d *Doc) Remember(ctx context.Context, who peer.AddrInfo) error {
	if l := d.mesh.o.Locator; l != nil {
		if err := l.Met(ctx, d.id, who.ID); err != nil {
			return err
		}
	}
	return d.mesh.o.Addresses.Remember(ctx, who)
}

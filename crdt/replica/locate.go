package replica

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
	"github.com/p2pnode/p2pnode/crdt/replica/internal/topicsync"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// informantsMax is how many connected members are asked for the addresses of another.
	informantsMax = 3
	// searchTimeout bounds the search for a member. A DHT lookup behind a home router takes that long.
	searchTimeout = 30 * time.Second
	// syncSearchTimeout is how long Sync looks for members when none is connected.
	syncSearchTimeout = 8 * time.Second
)

// Locator connects the members of private documents. A member's peer ID follows from the roster. Its addresses are
// remembered, or come from other members, or else from the Locator. In each method, shares reports whether the peer is a
// member of a document.
type Locator interface {
	// Met notes that a peer has a document, or is said to have it.
	Met(ctx context.Context, doc commit.ID, p peer.ID) error
	// Dial makes one attempt to connect to a member.
	Dial(ctx context.Context, who peer.AddrInfo, shares func(doc commit.ID) bool) error
	// Find looks up the addresses of a member, for example in a DHT.
	Find(ctx context.Context, p peer.ID, shares func(doc commit.ID) bool) ([]ma.Multiaddr, error)
}

// dialler drives the schedule of dials for one Run.
type dialler struct {
	replica *Replica

	mu    sync.Mutex // guards dials; the catalog's lock is taken under it
	dials *mesh.Dials
}

func newDialler(r *Replica) *dialler {
	return &dialler{replica: r, dials: mesh.NewDials(rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))}
}

// dialDue starts the dials that are due, and returns the time until the next.
func (l *dialler) dialDue(online map[commit.Author]bool) (wait time.Duration) {
	r := l.replica
	r.partners.mu.Lock()
	urgent := slices.Collect(maps.Keys(r.partners.urgent))
	clear(r.partners.urgent)
	r.partners.mu.Unlock()
	if r.o.Locator == nil {
		return r.o.Interval
	}
	alone := len(r.o.Host.Network().Peers()) == 0
	l.mu.Lock()
	if r.partners.alone.Swap(alone) && !alone {
		l.dials.Hurry(time.Now())
	}
	dials := consult(r, func(t *mesh.Table) (dials []mesh.Dial) {
		dials, wait = l.dials.Plan(time.Now(), t, online, urgent)
		return dials
	})
	l.mu.Unlock()
	for _, dial := range dials {
		r.background(func(ctx context.Context) {
			err := r.locate(ctx, dial)
			if err != nil && ctx.Err() == nil {
				r.log.Debug("dial a member of a document", "member", dial.To, "err", err)
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			l.dials.End(time.Now(), dial.To, err == nil)
			notify.Send(r.partners.wake)
		})
	}
	return wait
}

// dialSoon has the absent neighbours of a circle dialled, since they have missed an edit.
func (r *Replica) dialSoon(c *mesh.Circle) {
	s := &r.partners
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.o.Locator != nil && r.runs.Load() {
		s.urgent[c] = true
		notify.Send(s.wake)
	}
}

// locate connects to a member: at its remembered addresses, and with a search at those that other members or the Locator
// know.
func (r *Replica) locate(ctx context.Context, dial mesh.Dial) error {
	p := roster.Peer(dial.To)
	shares := func(doc commit.ID) bool {
		return consult(r, func(t *mesh.Table) bool { return t.Circle(doc).Has(dial.To) })
	}
	tried := r.addresses.Get(dial.To)
	err := r.o.Locator.Dial(ctx, peer.AddrInfo{ID: p, Addrs: tried}, shares)
	if err == nil || !dial.Search || errors.Is(err, dialerr.ErrNoHole) || dialerr.Of(err) == dialerr.Banned {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	try := func(addrs []ma.Multiaddr) bool {
		if addrs = slices.DeleteFunc(addrs, func(a ma.Multiaddr) bool { return slices.ContainsFunc(tried, a.Equal) }); len(addrs) > 0 {
			tried, err = append(tried, addrs...), r.o.Locator.Dial(ctx, peer.AddrInfo{ID: p, Addrs: addrs}, shares)
		}
		return redial.Connected(r.o.Host, p)
	}
	for _, informant := range r.informants(dial.To) {
		if try(r.requestAddrs(ctx, informant, dial.To)) {
			return nil
		}
	}
	addrs, unfound := r.o.Locator.Find(ctx, p, shares)
	if try(addrs) {
		return nil
	}
	return errors.Join(err, unfound)
}

// informants returns some connected members that share a document with another.
func (r *Replica) informants(of commit.Author) (list []peer.ID) {
	r.partners.mu.Lock()
	all := slices.Collect(maps.Values(r.partners.all))
	r.partners.mu.Unlock()
	for _, p := range all {
		if len(list) < informantsMax && consult(r, func(t *mesh.Table) bool { return t.Together(p.author, of) }) {
			list = append(list, p.id)
		}
	}
	return list
}

// reachable returns the connected neighbours in a circle. If there is none, it dials until one answers.
func (d *Doc) reachable(ctx context.Context, c *mesh.Circle) (list []peer.ID) {
	r := d.replica
	connected := func(a commit.Author) bool { return redial.Connected(r.o.Host, roster.Peer(a)) }
	if !r.Online() {
		return nil
	}
	if r.o.Locator != nil && len(c.Neighbours(connected)) == 0 {
		ctx, cancel := context.WithTimeout(ctx, syncSearchTimeout)
		defer cancel()
		var dials sync.WaitGroup
		remembered := c.Neighbours(func(a commit.Author) bool { return len(r.addresses.Get(a)) > 0 })
		for _, a := range c.Neighbours(func(a commit.Author) bool { return len(remembered) < mesh.Degree || slices.Contains(remembered, a) }) {
			dials.Go(func() {
				if r.locate(ctx, mesh.Dial{To: a, Search: true}) == nil {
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

// undialled returns a context whose streams use existing connections only. Dials are the dialler's.
func undialled(ctx context.Context) context.Context {
	return network.WithNoDial(ctx, "the member was connected")
}

// answerLocate tells a member where the other members of its documents are.
func (r *Replica) answerLocate(st *stream.Stream, from peer.ID, request []byte) error {
	wanted, err := wire.DecodeLocate(request)
	if err != nil {
		return err
	}
	asker, _ := roster.Device(from) // the zero key is no member
	answer := []byte{byte(wire.OK)}
	for _, a := range wanted {
		var addrs []ma.Multiaddr
		if consult(r, func(t *mesh.Table) bool { return t.Together(asker, a) }) {
			addrs = r.addresses.Current(a)
		}
		answer = wire.AppendAddrs(answer, addrs)
	}
	_, err = st.Write(answer)
	return err
}

// requestAddrs asks a connected member where another one is. A failure has no addresses.
func (r *Replica) requestAddrs(ctx context.Context, from peer.ID, of commit.Author) []ma.Multiaddr {
	ctx, cancel := context.WithTimeout(undialled(ctx), hearTimeout)
	defer cancel()
	st, status, err := r.exchange(ctx, from, wire.PrivateProtocol, wire.AppendLocate(nil, []commit.Author{of}))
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
		r.o.Judge.Report(from, FaultMalformed)
		return nil
	}
	return lists[0]
}

// Introducer is a Broadcaster that remembers a topic's peers across restarts, and dials them
// when the topic is empty.
type Introducer interface {
	// Introduce durably records a peer of a topic, joined or not. Without addresses it uses those
	// of the peer's connections.
	Introduce(ctx context.Context, topic string, who peer.AddrInfo) error
	// Forget removes the records of a topic that was left.
	Forget(ctx context.Context, topic string) error
}

// introduce has somebody remembered who has the document.
func (d *Doc) introduce(ctx context.Context, who peer.AddrInfo) error {
	if !d.isMember(who.ID) {
		d.proven.Add(who.ID)
	}
	return d.remember(ctx, who)
}

// recordPeer has a peer remembered that has proven to know the document. If that fails, the peer proves
// it again soon.
func (d *Doc) recordPeer(ctx context.Context, p peer.ID) {
	if err := d.syncer.Remember(ctx, peer.AddrInfo{ID: p}); err != nil && ctx.Err() == nil {
		d.replica.log.Info("record peer of document", "doc", d.id, "peer", p, "err", err)
	}
}

// forgetPeers has nobody remembered any more who has the document, which was left. If that fails, it is done
// later without being asked for.
func (d *Doc) forgetPeers(ctx context.Context) {
	i, ok := d.replica.o.Topics.(Introducer)
	if !ok {
		return
	}
	if err := i.Forget(ctx, topicsync.Name(d.id)); err != nil {
		d.replica.log.Info("forget peers of document", "doc", d.id, "err", err)
	}
}

// remember durably records where a member of the document is.
func (d *Doc) remember(ctx context.Context, who peer.AddrInfo) error {
	if l := d.replica.o.Locator; l != nil {
		if err := l.Met(ctx, d.id, who.ID); err != nil {
			return err
		}
	}
	return d.replica.addresses.Remember(ctx, who)
}

package nat

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

const (
	// relaysWanted is how many relays a host advertises: one may fail.
	relaysWanted = 2
	// rosterMax is how many relays are remembered. In the public network most peers are relays.
	rosterMax = 64
	// candidatePause is the wait before a relay that refused, or a candidate that failed, is asked again.
	candidatePause = time.Minute
	// A lost relay is redialled at once, and then after a thirtieth of the time that it has been away,
	// so that its return is noticed in a small fraction of the outage.
	redialShare = 30
	// redialShareReplaced applies instead once others have replaced it: an idle host should dial little.
	redialShareReplaced = 2
	redialPauseMin      = time.Second
	// redialPauseUrgent bounds that pause for a named relay, and while there is no reservation at all.
	redialPauseUrgent = 5 * time.Second
	redialPauseMax    = 2 * time.Minute
	// forgetAfter is how long a lost relay is redialled although others have replaced it: tickets still name it.
	forgetAfter = time.Hour
)

// rank orders relays, the best first.
type rank int

const (
	rankNamed        rank = iota // by the user
	rankUnlimited                // carries whole transfers
	rankOrdinary                 // carries only hole punches
	rankBootstrapper             // the same, and every newcomer meets it first
	rankIPv6                     // useless to peers that have only IPv4
	rankPrivate                  // has no public address, and is not advertised
)

// phase is the state of the reservation at one relay.
type phase int

const (
	candidate phase = iota // never granted
	held
	lost // granted once, and being redialled
)

// relay is one entry of the roster.
type relay struct {
	peer.AddrInfo                // where it is dialled
	public        []ma.Multiaddr // the addresses through which this host is advertised
	named         bool
	limited       bool // a guess until the first reservation
	bootstrapper  bool

	phase  phase
	asking bool           // a request is under way
	next   time.Time      // of the next request; a renewal if held
	first  time.Time      // of the first reservation
	lostAt time.Time      // if lost
	err    error          // of the last request
	conns  []network.Conn // if held: the reservation ends with the last of them
}

func (e *relay) rank() rank {
	switch {
	case e.named:
		return rankNamed
	case len(e.public) == 0:
		return rankPrivate
	case !slices.ContainsFunc(e.public, OverIPv4):
		return rankIPv6
	case !e.limited:
		return rankUnlimited
	case e.bootstrapper:
		return rankBootstrapper
	}
	return rankOrdinary
}

// roster decides which relays are asked for a reservation, and when. It does no I/O and reads no clock.
type roster map[peer.ID]*relay

// sorted returns the relays by rank. Among equals the earliest reservation wins, since tickets name it.
func (r roster) sorted() []*relay {
	return slices.SortedFunc(maps.Values(r), func(a, b *relay) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), a.first.Compare(b.first), a.next.Compare(b.next), cmp.Compare(a.ID, b.ID))
	})
}

// advertised returns the relays that the host's addresses lead through: the named ones, and the best others.
func (r roster) advertised() []*relay {
	var list []*relay
	for _, e := range r.sorted() {
		if e.phase == held && e.rank() != rankPrivate && (e.named || len(list) < relaysWanted) {
			list = append(list, e)
		}
	}
	return list
}

func (r roster) circuits() []ma.Multiaddr {
	var addrs []ma.Multiaddr
	for _, e := range r.advertised() {
		circuit := ma.StringCast("/p2p/" + e.ID.String() + "/p2p-circuit")
		for _, a := range e.public {
			addrs = append(addrs, a.Encapsulate(circuit))
		}
	}
	return addrs
}

// covered reports whether enough relays of a rank or a better one are held, or asked for the first time.
func (r roster) covered(least rank) bool {
	n := 0
	for _, e := range r {
		firstRequest := e.phase == candidate && e.asking
		if (e.phase == held || firstRequest) && e.rank() <= least {
			n++
		}
	}
	return n >= relaysWanted
}

// offer adds a candidate, or updates the addresses of a known relay. A full roster drops its worst idle candidate.
func (r roster) offer(c relay) {
	if e := r[c.ID]; e != nil {
		if len(c.public) > 0 && !e.named {
			e.Addrs, e.public = c.Addrs, c.public
		}
		return
	}
	if len(r) >= rosterMax {
		list := slices.DeleteFunc(r.sorted(), func(e *relay) bool { return e.phase == held || e.asking || e.named })
		if len(list) == 0 {
			return
		}
		worst := slices.MaxFunc(list, func(a, b *relay) int {
			return cmp.Or(cmp.Compare(b.phase, a.phase), cmp.Compare(a.rank(), b.rank()), a.next.Compare(b.next))
		})
		delete(r, worst.ID)
	}
	r[c.ID] = &c
}

// plan marks the relays to ask now and returns them, with the time of the next plan (zero for none).
// A host that others can dial keeps only its named relays.
func (r roster) plan(now time.Time, dialable bool) (ask []relay, next time.Time) {
	advertised := r.advertised()
	for _, e := range r.sorted() {
		switch {
		case e.asking:
		case dialable && !e.named:
			e.release()
		case e.phase == candidate && r.covered(e.rank()):
		case e.next.After(now):
			if next.IsZero() || e.next.Before(next) {
				next = e.next
			}
		case r.replaced(e, now) && !slices.Contains(advertised, e):
			delete(r, e.ID)
		default:
			e.asking = true
			ask = append(ask, *e)
		}
	}
	return ask, next
}

// replaced reports whether a relay is no longer worth a renewal or a redial. A spare one that carries
// whole transfers is kept, because it is run for this network.
func (r roster) replaced(e *relay, now time.Time) bool {
	if e.named || !r.covered(e.rank()) {
		return false
	}
	if e.phase == held {
		return e.rank() != rankUnlimited && e.rank() != rankPrivate
	}
	return e.phase == lost && now.Sub(e.lostAt) >= forgetAfter
}

// grant is a reservation that a relay has made.
type grant struct {
	public  []ma.Multiaddr
	limited bool
	renew   time.Time
	conns   []network.Conn
}

// granted notes a reservation. The first one after an outage shows that the path is back, so the other lost relays are due.
func (r roster) granted(e *relay, g grant, now time.Time) {
	if len(r.advertised()) == 0 {
		r.hurry(now)
	}
	if e.first.IsZero() {
		e.first = now
	}
	e.phase, e.err, e.next = held, nil, g.renew
	e.public, e.limited, e.conns = g.public, g.limited, g.conns
}

// hurry makes the lost relays due, except those that have refused.
func (r roster) hurry(now time.Time) {
	for _, e := range r {
		if e.phase == lost && !isRefusal(e.err) {
			e.next = now
		}
	}
}

// failed notes a failed request. A candidate that is gone is forgotten; a search or a connection offers it again.
func (r roster) failed(e *relay, err error, connected bool, now time.Time) {
	e.err = err
	if e.phase == candidate {
		e.next = now.Add(candidatePause)
		if !connected {
			delete(r, e.ID)
		}
		return
	}
	e.lose(now)
	share, most := time.Duration(redialShare), redialPauseMax
	switch {
	case isRefusal(err):
		share, most = redialShareReplaced, candidatePause
	case e.named || len(r.advertised()) == 0:
		most = redialPauseUrgent
	case r.covered(e.rank()):
		share = redialShareReplaced
	}
	e.next = now.Add(min(max(now.Sub(e.lostAt)/share, redialPauseMin), most))
}

// lose ends a reservation, and makes the first redial due. A relay that drops every new connection is not dialled in a tight loop.
func (e *relay) lose(now time.Time) {
	if e.phase != held {
		return
	}
	e.next = now
	if now.Sub(e.lostAt) < redialPauseUrgent {
		e.next = now.Add(redialPauseUrgent / 2)
	}
	e.phase, e.lostAt, e.conns = lost, now, nil
}

// release makes a relay a candidate again.
func (e *relay) release() {
	if e.phase != candidate {
		e.phase, e.next, e.first, e.conns = candidate, time.Time{}, time.Time{}, nil
	}
}

package peering

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/logs"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// pauseMax bounds the backoff between dials, and so how long a peer that is back goes unnoticed.
	pauseMax = 15 * time.Second
	// lookupPauseMax bounds the backoff between lookups, each of which costs dozens of dials.
	lookupPauseMax = 5 * time.Minute
	// attemptTime bounds a dial or a lookup. It lets a resolver try a second server.
	attemptTime = 20 * time.Second
	// steadyTime is how long a connection must last to reset the backoff. A peer that filters or bans this node may
	// hang up only after the handshake.
	steadyTime = 10 * time.Second
	// probePeriod is how often a silent connection is probed. A machine that loses power closes none.
	probePeriod = 10 * time.Second
	// missingTime is how long a peer is away before the log warns of it. A restart takes less.
	missingTime = 30 * time.Second
)

// An outage lasts from the loss of a steady connection until the next one.
type outage struct {
	began       time.Time
	dials       int
	lookupAt    time.Time     // when the next lookup is due
	lookupPause time.Duration // after that one
	logged      bool
}

// newOutage begins an outage. A peer with addresses is most likely to return at these, so its lookups start late.
func newOutage(m *member) *outage {
	o := &outage{began: time.Now(), lookupPause: redial.Pause}
	if len(m.Addrs) > 0 {
		o.lookupAt, o.lookupPause = o.began.Add(missingTime), missingTime
	}
	return o
}

// keep connects to a peer, and again whenever the connection ends, until ctx ends.
func (s *Set) keep(ctx context.Context, m *member) {
	for out := newOutage(m); ; {
		cause := dialerr.Dropped
		if err := s.connect(ctx, m, out); err != nil {
			cause = s.causeOf(err)
		} else if s.watch(ctx, m, out) >= steadyTime {
			out, cause = newOutage(m), ""
		}
		if ctx.Err() != nil {
			return
		}

		s.noteMissing(m, out, cause)
		s.pause(ctx, m, backoff.Delay(redial.Pause, pauseMax, out.dials))
		out.dials++
	}
}

// connect dials a peer. If that fails and a lookup is due, it dials the addresses that the lookup finds.
func (s *Set) connect(ctx context.Context, m *member, out *outage) error {
	s.o.Admit(m.ID)
	err := s.dial(ctx, m.AddrInfo)
	if err == nil || dialerr.Of(err) == dialerr.Banned || time.Now().Before(out.lookupAt) {
		return err
	}

	out.lookupAt = time.Now().Add(out.lookupPause)
	out.lookupPause = min(2*out.lookupPause, lookupPauseMax)
	lookup, cancel := context.WithTimeout(ctx, attemptTime)
	defer cancel()
	for found, failure := range s.o.Find(lookup, m.ID) {
		if failure != nil {
			continue
		}
		if err = s.dial(lookup, found); err == nil {
			break
		}
	}
	return err
}

// dial makes a connection that can carry data, which may take a hole punch.
func (s *Set) dial(ctx context.Context, p peer.AddrInfo) error {
	redial.DropUnpunched(s.o.Host, p.ID)
	attempt, cancel := redial.Within(ctx, s.o.Host, p.ID, attemptTime)
	defer cancel()
	if err := redial.Connect(attempt, s.o.Host, p); err != nil {
		return netpath.Err(attempt, err)
	}
	return redial.Direct(ctx, s.o.Host, p.ID)
}

func (s *Set) causeOf(err error) dialerr.Cause {
	own, _ := s.o.Host.Network().InterfaceListenAddresses() // without them less is known
	return dialerr.Of(err).From(own)
}

// watch returns when a peer is no longer connected, with the time for which it was.
func (s *Set) watch(ctx context.Context, m *member, out *outage) time.Duration {
	began := time.Now()
	probes := time.NewTicker(probePeriod)
	defer probes.Stop()
	for ctx.Err() == nil && redial.Connected(s.o.Host, m.ID) {
		select {
		case <-ctx.Done():
		case <-m.changed:
		case <-probes.C:
			if out.logged {
				s.o.Logger.Info("peering peer is connected again", logs.EventKey, "peering-back", "peer", m.ID)
				out.logged = false
			}
			liveness.Expect(s.o.Host, m.ID)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	m.lost = time.Now()
	return m.lost.Sub(began)
}

// noteMissing records why a peer is missing, and logs that once for each outage.
func (s *Set) noteMissing(m *member, out *outage, cause dialerr.Cause) {
	s.mu.Lock()
	m.cause = cause
	s.mu.Unlock()

	if !out.logged && time.Since(out.began) >= missingTime {
		out.logged = true
		s.o.Logger.Warn("peering peer is missing; run p2pnode doctor", logs.EventKey, "peering-missing", "peer", m.ID, "cause", cause)
	}
}

// pause waits for up to limit, or until the peer has connected by itself. The time is random, so that two peers that
// name each other do not keep dialling at the same moment.
func (s *Set) pause(ctx context.Context, m *member, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit/2+rand.N(limit/2))
	defer cancel()
	for range notify.Each(ctx, m.changed) {
		if redial.Connected(s.o.Host, m.ID) {
			return
		}
	}
}

package weblink

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/web/site"
)

// checkInterval is how often a sender with links looks for ended tickets and lost hosts.
const checkInterval = time.Second

// ErrRefused means that a peer hosts no links for this node.
var ErrRefused = errors.New("the peer hosts no web links for this node")

// lease is a sender's state at one host.
type lease struct {
	host peer.ID

	turn     *semaphore.Weighted // guards the following fields; held during a request, so that lists arrive in order
	addr     string
	sent     []string
	conns    []network.Conn // at the last request
	due      time.Time
	failures int
}

func newLease(host peer.ID) *lease { return &lease{host: host, turn: semaphore.NewWeighted(1)} }

// AddHosted makes a link at a host, and returns its URL.
func (s *Sender) AddHosted(ctx context.Context, secret ticket.Secret, host peer.ID, addr string) (string, error) {
	origin, err := s.Renew(ctx, host, addr)
	if err != nil { // a peer that refuses gets no ticket
		return "", err
	}
	if err := s.Add(ctx, Record{Secret: secret, Created: time.Now(), Host: host, Addr: addr, Origin: origin}); err != nil {
		return "", err
	}
	_, err = s.Renew(ctx, host, addr)
	return origin + site.Path(KeyOf(secret, s.o.Host.ID())), err
}

// Renew sends a host its links, which may be none, and returns their origin.
func (s *Sender) Renew(ctx context.Context, host peer.ID, addr string) (origin string, err error) {
	s.mu.Lock()
	l := cmp.Or(s.leases[host], newLease(host))
	s.leases[host] = l
	s.mu.Unlock()
	if err := l.turn.Acquire(ctx, 1); err != nil {
		return "", err
	}
	defer l.turn.Release(1)
	return s.send(ctx, l, addr)
}

// Run removes ended links and renews leases until ctx ends. Hosts then get a moment to hear of the last withdrawals.
func (s *Sender) Run(ctx context.Context) error {
	var renewals sync.WaitGroup
	for notify.Wait(ctx, s.added) {
		for s.check(ctx, &renewals) && backoff.Sleep(ctx, checkInterval) {
		}
	}
	renewals.Wait()
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkInterval)
	defer cancel()
	s.check(last, &renewals)
	renewals.Wait()
	return nil
}

// check reports whether any link is left.
func (s *Sender) check(ctx context.Context, renewals *sync.WaitGroup) bool {
	s.sweep(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.leases {
		if l.turn.TryAcquire(1) {
			renewals.Go(func() { defer l.turn.Release(1); s.keep(ctx, l) })
		}
	}
	return len(s.records) > 0
}

// keep renews a lease if that is due, its links have changed, or the host may have restarted. It is called with turn held.
func (s *Sender) keep(ctx context.Context, l *lease) {
	tickets, addr := s.ticketsAt(l.host)
	steady := slices.Equal(l.conns, s.o.Host.Network().ConnsToPeer(l.host))
	leaseHolds := steady && time.Now().Before(l.due)
	if slices.Equal(tickets, l.sent) && (len(tickets) == 0 || leaseHolds) {
		return
	}
	if _, err := s.send(ctx, l, cmp.Or(addr, l.addr)); err != nil && ctx.Err() == nil {
		if l.failures == 1 {
			s.o.Logger.Warn("cannot renew web links at their host", "peer", l.host, "err", err)
		}
		liveness.Check(ctx, s.o.Host, l.host)
	}
}

// ticketsAt returns the valid tickets that have a link at a host, and its newest address.
func (s *Sender) ticketsAt(host peer.ID) (tickets []string, addr string) {
	for _, r := range s.all() {
		if t, valid := s.o.Holders.Own(r.Secret); valid && r.Host == host {
			t.Peer.ID = s.o.Host.ID()
			tickets, addr = append(tickets, t.String()), r.Addr
		}
	}
	slices.Sort(tickets)
	return tickets, addr
}

func (s *Sender) datesAt(host peer.ID) map[string]int64 {
	dates := make(map[string]int64)
	for _, r := range s.all() {
		if r.Host == host {
			dates[r.Secret.ID()] = r.date().Unix()
		}
	}
	return dates
}

// send is called with turn held.
func (s *Sender) send(ctx context.Context, l *lease, addr string) (origin string, err error) {
	if !redial.Connected(s.o.Host, l.host) {
		dial, cancel := redial.Within(ctx, s.o.Host, l.host, streamTime)
		defer cancel()
		err = netpath.Err(dial, s.o.Connect(dial, addr))
	}
	l.addr, l.conns = addr, s.o.Host.Network().ConnsToPeer(l.host)
	l.sent, _ = s.ticketsAt(l.host)
	if err == nil {
		err = redial.Across(ctx, s.o.Host, l.host, func() (err error) { origin, err = s.ask(ctx, l); return err })
	}
	if errors.Is(err, ErrRefused) || redial.Unsupported(err) {
		err = fmt.Errorf("%w: its operator must set web and web_url, and add %s to web_for", ErrRefused, s.o.Host.ID())
	}
	if err != nil {
		l.due, l.failures = time.Now().Add(backoff.Delay(checkInterval, renewInterval, l.failures)), l.failures+1
		return "", err
	}
	l.due, l.failures = time.Now().Add(renewInterval), 0
	s.setOrigin(l.host, origin)
	return origin, nil
}

// setOrigin keeps the listed links right when a host changes its name.
func (s *Sender) setOrigin(host peer.ID, origin string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, r := range s.records {
		if r.Host == host {
			r.Origin = origin
			s.records[name] = r
		}
	}
}

func (s *Sender) ask(ctx context.Context, l *lease) (origin string, err error) {
	ctx, cancel := context.WithTimeout(ctx, netpath.Of(s.o.Host, l.host).Timeout(streamTime))
	defer cancel()
	stream, err := s.o.Host.NewStream(ctx, l.host, leaseProtocol)
	if err != nil {
		return "", err
	}
	defer stream.Close()
	defer context.AfterFunc(ctx, func() { _ = stream.Reset() })()
	unsent := json.NewEncoder(stream).Encode(leaseRequest{l.sent, s.datesAt(l.host)}) // a host refuses without reading
	var answer leaseAnswer
	if err := json.NewDecoder(io.LimitReader(stream, messageSizeMax)).Decode(&answer); err != nil {
		return "", cmp.Or(ctx.Err(), unsent, err)
	}
	u, err := url.Parse(answer.Origin)
	if err != nil || u.Host == "" || (u.Scheme != "https" && u.Scheme != "http") {
		return "", ErrRefused
	}
	return (&url.URL{Scheme: u.Scheme, Host: u.Host}).String(), nil
}

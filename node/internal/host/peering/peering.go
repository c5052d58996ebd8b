// Package peering keeps a host connected to the peers that its operator names.
//
// A [Set] protects these peers from trimming, and runs one loop for each (keep.go), which dials and probes by package
// redial. Every dial resolves the peer's DNS names anew. A peer without a working address is looked up by its ID.
//
// Invariant: a peer of the set is never given up, and the pause between two of its dials is at most pauseMax.
package peering

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// PeersMax is the size limit of a set. Each peer costs a goroutine and a connection.
	PeersMax = 1024
	// tag protects a peer in the connection manager.
	tag = "peering"
)

// Options connect a set to the rest of a node. All fields are required.
type Options struct {
	Host host.Host
	// Admit is called before each dial, so that the host's gaters treat the peer as named by the operator.
	Admit func(peer.ID)
	// Prefer is told when a peer enters or leaves the set. It must not block.
	Prefer func(p peer.ID, preferred bool)
	// Find looks up the addresses of a peer.
	Find   func(context.Context, peer.ID) iter.Seq2[peer.AddrInfo, error]
	Logger *slog.Logger
}

// Status describes a peer of a set.
type Status struct {
	peer.AddrInfo // as it was added
	Connected     bool
	Lost          time.Time     // when it was last connected, or else added; zero while it is connected
	Cause         dialerr.Cause // why it is missing; "" while it is connected, and until a dial has failed
}

// Set holds the peers to stay connected to.
type Set struct {
	o     Options
	added chan struct{} // holds a token when a member may have no loop yet

	mu      sync.Mutex // guards members and their mutable fields
	members map[peer.ID]*member
}

// member is a peer and its loop.
type member struct {
	peer.AddrInfo
	changed chan struct{} // holds a token when a connection to it has opened or closed

	stop  context.CancelFunc // ends its loop; nil until that starts
	lost  time.Time          // or else added
	cause dialerr.Cause
}

// New returns an empty set, which dials nobody until Run.
func New(o Options) *Set {
	return &Set{o: o, added: make(chan struct{}, 1), members: make(map[peer.ID]*member)}
}

// Add adds all peers, or none if they exceed PeersMax. The addresses of a known peer are replaced.
func (s *Set) Add(peers ...peer.AddrInfo) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	size := len(s.members)
	for _, p := range peers {
		if s.members[p.ID] == nil {
			size++
		}
	}
	if size > PeersMax {
		return fmt.Errorf("%d peers exceed the limit of %d", size, PeersMax)
	}

	for _, p := range peers {
		s.put(p)
		s.o.Host.ConnManager().Protect(p.ID, tag)
		s.o.Prefer(p.ID, true)
	}
	return nil
}

// put gives a peer a new member, whose loop dials at once. It is called with mu held.
func (s *Set) put(p peer.AddrInfo) {
	m := &member{AddrInfo: p, changed: make(chan struct{}, 1), lost: time.Now()}
	if old := s.members[p.ID]; old != nil {
		old.end()
	}
	s.members[p.ID] = m
	notify.Send(s.added)
}

// Remove makes a peer an ordinary one. Its connections stay open until they are trimmed.
func (s *Set) Remove(p peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m := s.members[p]; m != nil {
		m.end()
		delete(s.members, p)
		s.o.Host.ConnManager().Unprotect(p, tag)
		s.o.Prefer(p, false)
	}
}

func (m *member) end() {
	if m.stop != nil {
		m.stop()
	}
}

// Retry resets the backoff of a peer, if it is in the set.
func (s *Set) Retry(p peer.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m := s.members[p]; m != nil {
		s.put(m.AddrInfo)
	}
}

// List returns the peers, ordered by ID. The caller must not change their addresses.
func (s *Set) List() []Status {
	s.mu.Lock()
	var list []Status
	for _, m := range s.members {
		list = append(list, Status{AddrInfo: m.AddrInfo, Lost: m.lost, Cause: m.cause})
	}
	s.mu.Unlock()

	for i, p := range list {
		if redial.Connected(s.o.Host, p.ID) {
			list[i] = Status{AddrInfo: p.AddrInfo, Connected: true}
		}
	}
	slices.SortFunc(list, func(a, b Status) int { return cmp.Compare(a.ID.String(), b.ID.String()) })
	return list
}

// Run keeps the peers connected until ctx ends.
func (s *Set) Run(ctx context.Context) {
	notice := &network.NotifyBundle{ConnectedF: s.connChanged, DisconnectedF: s.connChanged}
	s.o.Host.Network().Notify(notice)
	defer s.o.Host.Network().StopNotify(notice)

	var loops sync.WaitGroup
	defer loops.Wait()
	for notify.Wait(ctx, s.added) {
		s.mu.Lock()
		for _, m := range s.members {
			if m.stop == nil {
				loop, stop := context.WithCancel(ctx)
				m.stop = stop
				loops.Go(func() { s.keep(loop, m) })
			}
		}
		s.mu.Unlock()
	}
}

func (s *Set) connChanged(_ network.Network, c network.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m := s.members[c.RemotePeer()]; m != nil {
		notify.Send(m.changed)
	}
}

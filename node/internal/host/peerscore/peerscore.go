// Package peerscore keeps one peer score per peer across all protocols, and bans misbehaving peers. Each fault lowers
// the score, which decays back to zero; a peer that reaches BanScore is banned temporarily.
//
// Package fault lists the kinds of faults and their weights. Peer scoring is no Sybil defence, because a banned peer
// can return under a new identity at no cost; package dht has the defences against Sybil and eclipse attacks.
//
// Invariant: a peer that the operator has named is never banned for faults, and an operator's ban lasts until the
// peer is allowed. The memory for all other peers is bounded.
package peerscore

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// BanScore is the score at which a peer is banned.
const BanScore = -50

const (
	scoreMin = -100
	// halfLife is the time in which a score decays halfway back to 0.
	halfLife = 10 * time.Minute
	// banTime is long enough for the score to be as good as new when it ends.
	banTime = time.Hour
	// faultsMax is how many faults of a peer are remembered, for people to see.
	faultsMax = 20
	// peersMax limits the peers whose faults are remembered, and separately the bans. A peer is forgotten only
	// after thousands of others have misbehaved, so a new identity is cheaper.
	peersMax = 4096
	// namedMax is how many peers can be named until the next start: a program may connect to every peer that it finds.
	namedMax = 4096
)

// Fault is something that no honest peer does, or not often.
type Fault struct {
	Time     time.Time `json:"time"`
	Protocol string    `json:"protocol"`
	What     string    `json:"what"`
	Weight   float64   `json:"weight"` // subtracted from the score
}

// Status is how a peer is treated.
type Status string

const (
	// Normal is the status of a peer that is neither trusted nor banned.
	Normal Status = "normal"
	// Trusted is the status of a peer that the operator has named or allowed. It is not banned for faults.
	Trusted Status = "trusted"
	// Banned is the status of a peer whose connections are refused.
	Banned Status = "banned"
)

// Entry is a peer's score, status and recent faults.
type Entry struct {
	Peer   peer.ID
	Score  float64 // 0 if nothing bad is known, and −100 at worst
	Status Status
	Until  time.Time // of a ban for faults; a ban by the operator has no end
	Faults []Fault   // the last ones, oldest first
}

// Counts are totals since Open.
type Counts struct {
	Faults uint64 `json:"faults"` // faults reported
	Bans   uint64 `json:"bans"`   // bans for faults
}

// Book holds the scores and bans of all peers. Its methods are safe for concurrent use, and do not block unless
// they write to the store.
type Book struct {
	store datastore.Datastore
	news  chan struct{} // holds a token while toDisconnect is not empty

	mu           sync.Mutex // guards the following
	accounts     map[peer.ID]*account
	bans         map[peer.ID]time.Time // when each ban for faults ends
	named        map[peer.ID]struct{}  // by the operator, until the next start
	overrides    map[peer.ID]override  // a copy of the stored ones
	toDisconnect map[peer.ID]struct{}  // peers that Run has yet to disconnect
	counts       Counts
}

// account is the score and the faults of one peer.
type account struct {
	score  float64 // at the last fault
	last   time.Time
	faults []Fault // the last ones
}

func (a *account) scoreAt(now time.Time) float64 {
	return a.score * math.Exp2(-now.Sub(a.last).Seconds()/halfLife.Seconds())
}

func (a *account) add(f Fault) {
	a.score = max(scoreMin, a.scoreAt(f.Time)-f.Weight)
	a.last = f.Time
	if len(a.faults) == faultsMax {
		a.faults = append(a.faults[:0], a.faults[1:]...)
	}
	a.faults = append(a.faults, f)
}

// Report records a fault of a peer, and bans the peer at BanScore. A fault without weight is ignored.
func (b *Book) Report(p peer.ID, k fault.Kind) { b.record(p, k.Protocol(), k.String(), k.Weight()) }

func (b *Book) record(p peer.ID, protocol, what string, weight float64) {
	if weight <= 0 {
		return
	}
	now := time.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.counts.Faults++
	a := b.accounts[p]
	if a == nil {
		makeRoom(b.accounts, func(a *account) time.Time { return a.last })
		a = new(account)
		b.accounts[p] = a
	}
	a.add(Fault{now, protocol, what, weight})
	if a.score > BanScore || b.statusAt(p, now) != Normal {
		return
	}
	makeRoom(b.bans, func(until time.Time) time.Time { return until })
	b.bans[p] = now.Add(banTime)
	b.counts.Bans++
	b.queueDisconnect(p)
}

// makeRoom evicts the oldest quarter of m if it is full. Evicting one at a time would cost a full scan
// for each newcomer.
func makeRoom[V any](m map[peer.ID]V, at func(V) time.Time) {
	if len(m) < peersMax {
		return
	}
	order := slices.SortedFunc(maps.Keys(m), func(p, q peer.ID) int { return at(m[p]).Compare(at(m[q])) })
	for _, p := range order[:peersMax/4] {
		delete(m, p)
	}
}

// Score returns a peer's score: 0 if it has no faults or is trusted, and −100 at worst.
func (b *Book) Score(p peer.ID) float64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if b.statusAt(p, now) == Trusted {
		return 0
	}
	return b.scoreAt(p, now)
}

func (b *Book) scoreAt(p peer.ID, now time.Time) float64 {
	if b.overrides[p] == banned {
		return scoreMin
	}
	if a := b.accounts[p]; a != nil {
		return a.scoreAt(now)
	}
	return 0
}

// Banned reports whether a peer is banned.
func (b *Book) Banned(p peer.ID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.statusAt(p, time.Now()) == Banned
}

func (b *Book) statusAt(p peer.ID, now time.Time) Status {
	_, named := b.named[p]
	switch {
	case b.overrides[p] == banned:
		return Banned
	case named || b.overrides[p] == allowed:
		return Trusted
	case now.Before(b.bans[p]):
		return Banned
	}
	return Normal
}

// Name records that the operator has named a peer. That lifts a ban for faults, and prevents new ones until the
// next start. A ban by the operator stays. It returns false if too many are named: the first, which the settings name, stay so.
func (b *Book) Name(p peer.ID) (isNamed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.bans, p)
	if len(b.named) < namedMax {
		b.named[p] = struct{}{}
	}
	_, isNamed = b.named[p]
	return isNamed
}

// Of returns a peer's entry.
func (b *Book) Of(p peer.ID) Entry {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.entry(p, time.Now())
}

func (b *Book) entry(p peer.ID, now time.Time) Entry {
	e := Entry{Peer: p, Score: b.scoreAt(p, now), Status: b.statusAt(p, now)}
	if e.Status == Banned && b.overrides[p] != banned {
		e.Until = b.bans[p]
	}
	if a := b.accounts[p]; a != nil {
		e.Faults = slices.Clone(a.faults)
	}
	return e
}

// All returns the entries of all peers that have faults, a ban or an override, the lowest score first.
func (b *Book) All() []Entry {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	known := make(map[peer.ID]struct{})
	for p := range b.accounts {
		known[p] = struct{}{}
	}
	for p, until := range b.bans {
		if now.Before(until) {
			known[p] = struct{}{}
		}
	}
	for p := range b.overrides {
		known[p] = struct{}{}
	}
	var list []Entry
	for p := range known {
		list = append(list, b.entry(p, now))
	}
	slices.SortFunc(list, func(x, y Entry) int {
		return cmp.Or(cmp.Compare(x.Score, y.Score), strings.Compare(string(x.Peer), string(y.Peer)))
	})
	return list
}

// Counts returns the totals. It can be called at any time.
func (b *Book) Counts() Counts {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.counts
}

// HangUp disconnects a peer without banning it.
func (b *Book) HangUp(p peer.ID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queueDisconnect(p)
}

// queueDisconnect asks Run to disconnect a peer. mu is held.
func (b *Book) queueDisconnect(p peer.ID) {
	b.toDisconnect[p] = struct{}{}
	notify.Send(b.news)
}

// takeDisconnects removes and returns the queued peers.
func (b *Book) takeDisconnects() []peer.ID {
	b.mu.Lock()
	defer b.mu.Unlock()
	list := slices.Collect(maps.Keys(b.toDisconnect))
	clear(b.toDisconnect)
	return list
}

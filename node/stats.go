package node

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/node/internal/host/peerscore"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

// Stats is a snapshot of the node's counters. Absent components are omitted.
type Stats struct {
	ID       string          `json:"id"`
	Peers    int             `json:"peers"`
	Pins     int             `json:"pins"`
	Store    *disk.Stats     `json:"store,omitempty"`
	InPlace  *InPlaceStats   `json:"in_place,omitempty"`
	Exchange *exchange.Stats `json:"exchange,omitempty"`
	DHT      *dht.Stats      `json:"dht,omitempty"`
	Gossip   *gossip.Stats   `json:"gossip,omitempty"`
	Docs     *replica.Stats  `json:"docs,omitempty"`
	Standing *StandingStats  `json:"standing,omitempty"`
	Relay    *RelayStats     `json:"relay,omitempty"`
	// Denylists is nil without a list, and Delegated without routers and HTTP retrieval.
	Denylists *DenylistStats  `json:"denylists,omitempty"`
	Delegated *DelegatedStats `json:"delegated,omitempty"`
	// Keeper is nil unless the node serves owners or still keeps documents.
	Keeper *replica.KeeperStats `json:"keeper,omitempty"`

	// FollowingPins counts those of Pins that follow, and PinsBehind those of them that are behind; see FollowingPin.
	FollowingPins int `json:"following_pins"`
	PinsBehind    int `json:"pins_behind"`

	// CollectedBytes counts the bytes of unpinned blocks removed since Open, by GC or eviction.
	CollectedBytes int64 `json:"collected_bytes"`
	// WebSentBytes counts the bytes that web links have sent to browsers since Open, as their sender or their host.
	WebSentBytes int64 `json:"web_sent_bytes"`
}

// InPlaceStats count the user's files that hold blocks, until those are collected.
type InPlaceStats struct {
	Files int   `json:"files"` // files that hold blocks in place
	Bytes int64 `json:"bytes"` // size of those blocks
}

// StandingStats count peer faults since Open, across all protocols.
type StandingStats = peerscore.Counts

// Stats returns counters of every part of the node.
func (n *Node) Stats() Stats {
	if n.life == nil {
		return Stats{}
	}

	s := Stats{ID: n.id.String(), Pins: n.countPins(), CollectedBytes: n.collector.Freed()}
	s.FollowingPins, s.PinsBehind = n.following.pins.Count(), n.following.countBehind()
	s.WebSentBytes = n.webSent.Load()
	if n.disk != nil {
		st := n.disk.Stats()
		s.Store = &st
	}
	if files, bytes := n.files.Count(); files > 0 {
		s.InPlace = &InPlaceStats{Files: files, Bytes: bytes}
	}
	if docs, err := n.docs.open(context.Background()); err == nil {
		d := docs.Stats()
		s.Docs, s.Keeper = &d, n.keeperStats()
	}

	if n.host != nil {
		s.Peers = len(n.host.Network().Peers())
		x, d, g := n.exchange.Stats(), n.dht.Stats(), n.gossip.Stats()
		s.Exchange, s.DHT, s.Gossip = &x, &d, &g
		c := n.scores.Counts()
		s.Standing = &c
	}

	if lists := n.denylists.Stats(); lists != (DenylistStats{}) {
		s.Denylists = &lists
	}
	if n.delegated != nil {
		s.Delegated = new(n.delegated.Stats())
	}
	if n.relayService != nil {
		r := RelayStats(n.relayService.Stats())
		s.Relay = &r
	}
	return s
}

func (n *Node) countPins() int {
	return n.pins.Count() + n.directPins.Count() + n.following.pins.Count()
}

// Reads counts the blocks and the keys of the state that were looked up or listed in the repo since Open.
func (n adapterAPI) Reads() (blocks, keys int64) {
	if state, ok := n.state.(*repo.State); ok && n.disk != nil {
		return n.disk.Reads(), state.Reads()
	}
	return 0, 0
}

// Limits cap the bandwidth of blocks to and from peers; see exchange.Limits.
type Limits = exchange.Limits

// LimitMin is the lowest limit, in bytes/s.
const LimitMin = exchange.LimitMin

// SetLimits changes the bandwidth limits. The error is ErrOffline or exchange.ErrLimits.
func (n *Node) SetLimits(l Limits) error {
	if err := n.life.Err(); err != nil {
		return fmt.Errorf("set limits: %w", err)
	}
	if n.exchange == nil {
		return fmt.Errorf("set limits: %w", ErrOffline)
	}
	return n.exchange.SetLimits(l)
}

// Limits returns the current limits. The error is ErrOffline.
func (n *Node) Limits() (Limits, error) {
	if n.exchange == nil {
		return Limits{}, fmt.Errorf("get limits: %w", ErrOffline)
	}
	return n.exchange.Limits(), nil
}

package control

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/node"
)

// Stat is the result of GET stat and of p2pnode stat --json; docs/reference/counters.md lists its keys.
// Keys may be added, but keep their name, type and meaning. Counters start at zero with
// the process, and parts that the node does not run are nil.
type Stat struct {
	ID             string               `json:"id"`             // peer ID
	Peers          int                  `json:"peers"`          // connected peers
	Pins           int                  `json:"pins"`           // pinned roots, including those of following pins
	FollowingPins  int                  `json:"following_pins"` // pins that follow a live ticket or a name
	PinsBehind     int                  `json:"pins_behind"`    // of those, the ones that lack a known version, or follow no more
	Store          *disk.Stats          `json:"store,omitempty"`
	Exchange       *ExchangeStat        `json:"exchange,omitempty"`
	InPlace        *node.InPlaceStats   `json:"in_place,omitempty"`
	DHT            *dht.Stats           `json:"dht,omitempty"`
	Gossip         *gossip.Stats        `json:"gossip,omitempty"`
	Docs           *replica.Stats       `json:"docs,omitempty"`
	Standing       *StandingStat        `json:"standing,omitempty"`
	Relay          *node.RelayStats     `json:"relay,omitempty"`
	Keeper         *replica.KeeperStats `json:"keeper,omitempty"`
	Denylists      *node.DenylistStats  `json:"denylists,omitempty"`
	Delegated      *node.DelegatedStats `json:"delegated,omitempty"`
	CollectedBytes int64                `json:"collected_bytes"` // size of the blocks removed by gc or eviction
	WebSentBytes   int64                `json:"web_sent_bytes"`  // bytes that web links have sent to browsers
}

// StandingStat counts the misbehaviour of peers.
type StandingStat struct {
	Faults uint64 `json:"faults"` // faults that lowered a peer score
	Bans   uint64 `json:"bans"`   // peers banned for faults
}

// ExchangeStat counts block transfers. Its own counters are of bitswap; Swarm has the swarm protocol's.
type ExchangeStat struct {
	Peers         int               `json:"peers"`      // connected peers that speak bitswap
	Sessions      int               `json:"sessions"`   // running fetches
	Wants         int               `json:"wants"`      // blocks wanted
	BlocksIn      int64             `json:"blocks_in"`  // blocks received
	BytesIn       int64             `json:"bytes_in"`   // their size
	BlocksOut     int64             `json:"blocks_out"` // blocks sent
	BytesOut      int64             `json:"bytes_out"`  // their size
	DupBlocks     int64             `json:"dup_blocks"` // blocks received twice or too late
	DupBytes      int64             `json:"dup_bytes"`  // their size
	JunkBytes     int64             `json:"junk_bytes"` // bytes received unasked
	WantsIn       int64             `json:"wants_in"`   // wants received, without cancels
	WantsOut      int64             `json:"wants_out"`  // wants sent
	Failed        int64             `json:"failed"`     // wants given up
	Swarm         SwarmStat         `json:"swarm"`
	Limits        node.Limits       `json:"limits"`
	UnsavedBlocks int               `json:"unsaved_blocks"` // blocks fetched but not yet stored
	Waiting       int               `json:"waiting"`        // blocks that readers wait for
	Table         []BitswapPeerStat `json:"table"`
	Members       []SwarmPeerStat   `json:"members"`
}

// SwarmStat counts transfers by the swarm protocol.
type SwarmStat struct {
	Peers     int   `json:"peers"`      // connected peers that speak the swarm protocol
	DAGs      int   `json:"dags"`       // DAGs being fetched or served
	Fetches   int   `json:"fetches"`    // running fetches
	LeavesIn  int64 `json:"leaves_in"`  // leaves received
	BytesIn   int64 `json:"bytes_in"`   // their size
	LeavesOut int64 `json:"leaves_out"` // leaves sent
	BytesOut  int64 `json:"bytes_out"`  // their size
	DupLeaves int64 `json:"dup_leaves"` // leaves received twice
	DupBytes  int64 `json:"dup_bytes"`  // their size
}

// BitswapPeerStat describes a connected peer that speaks bitswap.
type BitswapPeerStat struct {
	Peer      peer.ID       `json:"peer"`       // its ID
	BlocksIn  int           `json:"blocks_in"`  // blocks received from it
	BytesOut  int64         `json:"bytes_out"`  // bytes sent to it
	Rate      float64       `json:"rate"`       // bytes per second that it delivers
	RTT       time.Duration `json:"rtt"`        // round-trip time in nanoseconds
	Window    int           `json:"window"`     // bytes that may be requested from it at once
	Asked     int           `json:"asked"`      // bytes requested from it
	Wants     int           `json:"wants"`      // its pending wants
	Queued    int           `json:"queued"`     // bytes waiting to be sent to it
	Credit    int           `json:"credit"`     // negative after it announced blocks and did not send them
	Stalled   bool          `json:"stalled"`    // it has stopped delivering
	BlockOnly bool          `json:"block_only"` // it speaks a bitswap older than 1.2
}

// SwarmPeerStat describes a connected peer that takes part in swarms.
type SwarmPeerStat struct {
	Peer     peer.ID       `json:"peer"`      // its ID
	BytesIn  int64         `json:"bytes_in"`  // bytes received from it
	BytesDup int64         `json:"bytes_dup"` // of those, duplicates
	BytesOut int64         `json:"bytes_out"` // bytes sent to it
	Rate     float64       `json:"rate"`      // bytes per second that it delivers
	RTT      time.Duration `json:"rtt"`       // round-trip time in nanoseconds
	Asked    int           `json:"asked"`     // bytes requested from it
	Queued   int           `json:"queued"`    // bytes waiting to be sent to it
	Chokes   bool          `json:"chokes"`    // always false
	Choked   bool          `json:"choked"`    // always false
	Stalled  bool          `json:"stalled"`   // it has stopped delivering
}

// Counters returns the counters of every part of the node.
func (c *Client) Counters(ctx context.Context) (Stat, error) { return get[Stat](ctx, c, "stat", nil) }

// Stat is Counters, decoded into the type that node.Node.Stats returns.
func (c *Client) Stat(ctx context.Context) (node.Stats, error) {
	return get[node.Stats](ctx, c, "stat", nil)
}

func statOf(s node.Stats) Stat {
	st := Stat{
		ID: s.ID, Peers: s.Peers, Pins: s.Pins, FollowingPins: s.FollowingPins, PinsBehind: s.PinsBehind,
		CollectedBytes: s.CollectedBytes, WebSentBytes: s.WebSentBytes,
		Store: s.Store, InPlace: s.InPlace, DHT: s.DHT, Gossip: s.Gossip, Docs: s.Docs, Relay: s.Relay, Keeper: s.Keeper,
		Denylists: s.Denylists, Delegated: s.Delegated,
	}
	if s.Exchange != nil {
		st.Exchange = exchangeStatOf(s.Exchange)
	}
	if s.Standing != nil {
		st.Standing = &StandingStat{Faults: s.Standing.Faults, Bans: s.Standing.Bans}
	}
	return st
}

// exchangeStatOf copies field by field, so that a change inside the exchange cannot change the JSON.
func exchangeStatOf(x *exchange.Stats) *ExchangeStat {
	w := x.Swarm
	s := &ExchangeStat{
		Peers: x.Peers, Sessions: x.Sessions, Wants: x.Wants, BlocksIn: x.BlocksIn,
		BytesIn: x.BytesIn, BlocksOut: x.BlocksOut, BytesOut: x.BytesOut, DupBlocks: x.DupBlocks,
		DupBytes: x.DupBytes, JunkBytes: x.JunkBytes, WantsIn: x.WantsIn, WantsOut: x.WantsOut,
		Failed: x.Failed, UnsavedBlocks: x.UnsavedBlocks, Waiting: x.Waiting,
		Limits: x.Limits, Table: []BitswapPeerStat{}, Members: []SwarmPeerStat{},
		Swarm: SwarmStat{
			Peers: w.Peers, DAGs: w.DAGs, Fetches: w.Fetches, LeavesIn: w.LeavesIn,
			BytesIn: w.BytesIn, LeavesOut: w.LeavesOut, BytesOut: w.BytesOut, DupLeaves: w.DupLeaves,
			DupBytes: w.DupBytes,
		},
	}
	for _, p := range x.Table {
		s.Table = append(s.Table, BitswapPeerStat{
			Peer: p.Peer, BlocksIn: p.BlocksIn, BytesOut: p.BytesOut, Rate: p.Rate,
			RTT: p.RTT, Window: p.Window, Asked: p.Asked, Wants: p.Wants,
			Queued: p.Queued, Credit: p.Credit, Stalled: p.Stalled, BlockOnly: p.BlockOnly,
		})
	}
	for _, p := range x.Members {
		s.Members = append(s.Members, SwarmPeerStat{
			Peer: p.Peer, BytesIn: p.BytesIn, BytesDup: p.BytesDup, BytesOut: p.BytesOut,
			Rate: p.Rate, RTT: p.RTT, Asked: p.Asked, Queued: p.Queued,
			Chokes: p.Chokes, Choked: p.Choked, Stalled: p.Stalled,
		})
	}
	return s
}

func (s *server) stat(context.Context, *request) (any, error) {
	return statOf(s.node.Stats()), nil
}

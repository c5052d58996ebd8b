package scenario

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
	mh "github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
	"github.com/p2pnode/p2pnode/testground/internal/sysinfo"
)

// flood: many peers flood one with requests and read no replies, while an honest peer fetches a file from it.
var flood = Scenario{
	Name: "flood", Doc: "many peers flood one with requests, while an honest peer fetches a file from it", Peers: 102,
	TimeMax: 20 * time.Minute,
	Params: []Param{
		{"size", "65536", "size of the honest peer's file, bytes"},
		{"bait", "16777216", "size of the flooders' file, bytes"},
		{"wants", "100", "wants per flooder and second, all but one for missing blocks; it opens a quarter as many DAGs"},
		{"asks", askWhole, "how flooders ask for the leaves of their file: " + strings.Join(askKinds, ", ")},
		{"seconds", "10", "duration of the flood before the honest request"},
		connsParam, rttParam,
	},
	Run: runFlood,
}

// The ways in which a flooder asks for leaves.
const (
	askWhole  = "request" // by a Request on a new channel each time
	askResume = "resume"  // for their last bytes, each of which costs a read of the leaf
	askPull   = "pull"    // in slices, which it acknowledges unread
)

var askKinds = []string{askWhole, askResume, askPull}

const (
	baitLeafSize = 256 << 10
	floodEvery   = time.Second
	// wantsMax is how many wants a node keeps for a peer.
	wantsMax = 1024
)

func runFlood(ctx context.Context, r *Run) error {
	size, bait, seconds := r.Int("size"), r.Int("bait"), r.Int("seconds")
	f := flooding{wants: r.Int("wants"), asks: r.Text("asks"), leaves: max(1, bait/baitLeafSize)}
	if !slices.Contains(askKinds, f.asks) {
		return fmt.Errorf("parameter asks: %q, want one of %s", f.asks, strings.Join(askKinds, ", "))
	}
	if err := r.populateAt(r.Duration("rtt")); err != nil {
		return err
	}
	peers := r.Net.Peers()
	if err := r.Check(); err != nil {
		return err
	}
	if len(peers) < 3 || f.wants > wire.EntriesMax {
		return fmt.Errorf("flood: %d peers, want at least 3; %d wants, want at most %d", len(peers), f.wants, wire.EntriesMax)
	}

	server, reader, flooders := peers[0], peers[1], peers[2:]
	if err := r.Start(ctx, peers[:2]); err != nil {
		return err
	}
	wanted, err := r.add(ctx, server, size)
	if err != nil {
		return err
	}
	of, err := r.addChunks(ctx, server, bait, baitLeafSize)
	if err != nil {
		return err
	}
	f.server, f.bait = server, of.root

	if err := sim.Each(ctx, flooders, func(ctx context.Context, p *sim.Peer) error { return p.StartGuest(ctx, f.open(uint64(p.Number()))) }); err != nil {
		return err
	}
	for _, p := range peers[1:] {
		if err := p.Connect(ctx, server); err != nil {
			return err
		}
	}
	time.Sleep(settleTime)

	// The flooders are connected but still quiet, so this baseline includes their connections.
	before := heapMB()
	for _, p := range flooders {
		close(p.Guest().(*flooder).begin)
	}
	time.Sleep(time.Duration(seconds) * time.Second)

	n := float64(len(flooders))
	stats := server.Node().Stats().Exchange
	kept := 0
	for _, p := range stats.Table {
		kept += p.Wants
	}
	r.Measure.Add("wants_kept_per_flooder", r.Net.Age(), -1, float64(kept)/n)
	r.Measure.AddBound(measure.Bound{Series: "wants_kept_per_flooder", Label: "the want limit", Value: wantsMax})
	r.Measure.Add("heap_mb_per_flooder", r.Net.Age(), -1, (heapMB()-before)/n)
	r.Logf("%d peers are connected, %d wants are kept, %d came, %d bytes of blocks went by bitswap and %d by the swarm protocol",
		len(server.Connected()), kept, stats.WantsIn, stats.BytesOut, stats.Swarm.BytesOut)

	r.Measure.AddBound(measure.Bound{Series: "served_time_s", Label: AtMost, Value: 1})
	if err := r.fetch(ctx, reader, wanted, "served_time_s"); err != nil {
		return err
	}
	return r.Check()
}

// heapMB returns the heap of the whole process, which includes the flooders' own memory and the data in flight.
func heapMB() float64 { return float64(sysinfo.Heap(1)) / 1e6 }

// flooding holds the settings that all flooders share.
type flooding struct {
	server *sim.Peer
	bait   cid.Cid
	leaves int // of the bait
	wants  int
	asks   string
}

// flooder is a guest that sends requests and never reads the replies.
type flooder struct {
	flooding
	adversary
	begin chan struct{} // closed to start the flood
	next  atomic.Uint64 // counter for invented CIDs and channels
}

func (f flooding) open(number uint64) func(context.Context, sim.Seat) (sim.Guest, error) {
	return func(ctx context.Context, s sim.Seat) (sim.Guest, error) {
		g := &flooder{flooding: f, begin: make(chan struct{})}
		ctx, err := g.start(ctx, s)
		if err != nil {
			return nil, err
		}
		g.next.Store(number << 32)
		for _, id := range []protocol.ID{wire.Protocol120, frame.Protocol} {
			g.host.SetStreamHandler(id, func(network.Stream) {}) // the stream stays open and unread
			g.tasks.Go(func() { g.flood(ctx, id) })
		}
		return g, nil
	}
}

// flood keeps writing requests in one protocol, on a new stream when one has broken.
func (f *flooder) flood(ctx context.Context, id protocol.ID) {
	notify.Wait(ctx, f.begin)
	for ctx.Err() == nil {
		if s, err := f.host.NewStream(network.WithNoDial(ctx, "flood"), f.server.ID(), id); err == nil {
			stop := context.AfterFunc(ctx, func() { s.Reset() })
			messages, frames := wire.NewWriter(s, wire.Protocol120), frame.NewWriter(s)
			for round := 0; err == nil; round++ {
				if id == frame.Protocol {
					err = frames.Write(f.frames(round)...)
				} else {
					err = messages.Write(f.message())
				}
				pauseFor(ctx, floodEvery)
			}
			stop()
		}
		pauseFor(ctx, floodEvery)
	}
}

// message wants the bait, and blocks that do not exist.
func (f *flooder) message() *wire.Message {
	m := &wire.Message{}
	for i := range f.wants {
		e := wire.Entry{Cid: f.bait, SendDontHave: true}
		if i > 0 {
			e.Cid = f.made(cid.Raw)
		}
		m.Entries = append(m.Entries, e)
	}
	return m
}

// frames asks for the bait, and opens DAGs that do not exist. A stream's rounds count from 0.
func (f *flooder) frames(round int) (list []frame.Frame) {
	n := uint32(f.wants/4 + 1)
	first := baitChannel + 1 + uint32(f.next.Add(1)*uint64(n))%(frame.ChannelMax-n-baitChannel)
	switch {
	case f.asks == askWhole:
		list = append(list, frame.Open{Channel: first, Root: f.bait, Nodes: true, Credit: 1 << 29},
			frame.Request{Channel: first, Ranges: []frame.Range{{Count: f.leaves}}})
	case round == 0: // a server keeps no Resume or Pull until it has accepted the channel
		list = append(list, frame.Open{Channel: baitChannel, Root: f.bait})
	default:
		list = f.askForParts(round)
	}

	for i := range n - 1 {
		list = append(list, frame.Open{Channel: first + 1 + i, Root: f.made(cid.DagProtobuf), Nodes: true})
	}
	return list
}

// baitChannel is the channel on which a flooder asks for parts.
const baitChannel = 1

// askForParts asks for a part of each leaf of the bait. A puller claims one slice more in each round.
func (f *flooder) askForParts(round int) (list []frame.Frame) {
	tail := (round - 1) * frame.SliceUnit % baitLeafSize
	for i := range f.leaves {
		if f.asks == askResume {
			list = append(list, frame.Resume{Channel: baitChannel, Number: i, Offset: baitLeafSize - 1})
			continue
		}
		list = append(list, frame.GotTail{Channel: baitChannel, Number: i, Tail: baitLeafSize},
			frame.Pull{Channel: baitChannel, Number: i, Tail: tail})
	}
	return list
}

// made invents the CID of a block that does not exist.
func (f *flooder) made(codec uint64) cid.Cid {
	sum, err := mh.Sum(binary.BigEndian.AppendUint64([]byte(f.host.ID()), f.next.Add(1)), mh.SHA2_256, -1)
	if err != nil {
		panic(err) // SHA2_256 is a known code
	}
	return cid.NewCidV1(codec, sum)
}

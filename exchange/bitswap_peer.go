package exchange

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/swap"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// bitswapPeer lets a peer that speaks only bitswap take part in swarms, by translating the swarm machine's frames.
// An Open becomes WANT_HAVEs, a Request becomes WANT_BLOCKs, and a Cancel is assumed to succeed. The swap machine
// handles the peer's own wants.
type bitswapPeer struct {
	id        peer.ID
	rng       *rand.Rand
	wantlists map[uint32]*wantlist // by channel
}

// leafIndex maps between leaf numbers and CIDs for the translation. The swarm machine implements it.
type leafIndex interface {
	Leaves(key swarm.Key) []cid.Cid
	Number(key swarm.Key, leaf cid.Cid) (int, bool)
	Needs(key swarm.Key, leaf int) bool
}

func newBitswapPeer(p peer.ID, seed uint64) *bitswapPeer {
	return &bitswapPeer{id: p, rng: rand.New(rand.NewPCG(seed, 0x9e57)), wantlists: make(map[uint32]*wantlist)}
}

// toBitswap translates the swarm machine's frames into wantlist entries and HAVEs. answers are the
// frames that a swarm peer would have sent back at once.
func (bp *bitswapPeer) toBitswap(frames []frame.Frame, x leafIndex) (entries []swap.Entry, haves []cid.Cid, answers []frame.Frame) {
	for _, f := range frames {
		switch f := f.(type) {
		case frame.Open:
			entries = append(entries, bp.open(f, x)...)
			answers = append(answers, frame.Have{Channel: f.Channel})
		case frame.Close:
			entries = append(entries, bp.close(f.Channel)...)
		case frame.Request:
			entries = append(entries, bp.wantlists[f.Channel].request(f.Ranges, bp.rng)...)
		case frame.Cancel:
			entries = append(entries, bp.wantlists[f.Channel].cancel(f.Ranges)...)
			answers = append(answers, frame.Miss{Channel: f.Channel, Reason: frame.MissCancelled, Ranges: f.Ranges})
		case frame.Got:
			if t := bp.wantlists[f.Channel]; t != nil {
				haves = append(haves, t.lacking(f.Ranges)...)
				entries = append(entries, t.cancel(f.Ranges)...)
				entries = append(entries, t.probe(x)...)
			}
		}
	}
	return entries, haves, answers
}

func (bp *bitswapPeer) open(f frame.Open, x leafIndex) []swap.Entry {
	key := swarm.NewKey(f.Root, f.Stops)
	t := &wantlist{key: key, leaves: x.Leaves(key), asked: make(map[int]leafWant), openMax: probesStart}
	bp.wantlists[f.Channel] = t
	return t.probe(x)
}

func (bp *bitswapPeer) close(channel uint32) (cancels []swap.Entry) {
	if t := bp.wantlists[channel]; t != nil {
		for _, i := range slices.Sorted(maps.Keys(t.asked)) {
			cancels = t.drop(cancels, i)
		}
		delete(bp.wantlists, channel)
	}
	return cancels
}

// outstanding returns the entries that are on the peer's copy of our wantlist.
func (bp *bitswapPeer) outstanding() (entries []swap.Entry) {
	for _, channel := range slices.Sorted(maps.Keys(bp.wantlists)) {
		t := bp.wantlists[channel]
		for _, i := range slices.Sorted(maps.Keys(t.asked)) {
			if t.asked[i].outstanding() {
				entries = append(entries, t.entry(i))
			}
		}
	}
	return entries
}

// preserveEntries protects the swarm's entries from a message of the swap machine: it adds them to a full wantlist,
// and repeats them in place of a cancel.
func (bp *bitswapPeer) preserveEntries(entries []swap.Entry, full bool, x leafIndex) []swap.Entry {
	if full {
		return append(entries, bp.outstanding()...)
	}
	for k, e := range entries {
		if e.Cancel {
			if asked, ok := bp.entry(e.Cid, x); ok {
				entries[k] = asked
			}
		}
	}
	return entries
}

// entry returns the outstanding entry for a block, if there is one.
func (bp *bitswapPeer) entry(c cid.Cid, x leafIndex) (e swap.Entry, ok bool) {
	for _, channel := range slices.Sorted(maps.Keys(bp.wantlists)) {
		t := bp.wantlists[channel]
		if i, ok := x.Number(t.key, c); ok && t.asked[i].outstanding() {
			return t.entry(i), true
		}
	}
	return e, false
}

// cancelAll returns a cancel for each outstanding entry.
func (bp *bitswapPeer) cancelAll() (entries []swap.Entry) {
	for _, e := range bp.outstanding() {
		entries = append(entries, swap.Entry{Cid: e.Cid, Cancel: true})
	}
	return entries
}

// toFrames translates HAVEs and DONT_HAVEs into frames. It also returns the WANT_HAVEs to send next.
func (bp *bitswapPeer) toFrames(haves, dontHaves []cid.Cid, x leafIndex) (frames []frame.Frame, entries []swap.Entry) {
	for _, channel := range slices.Sorted(maps.Keys(bp.wantlists)) {
		t := bp.wantlists[channel]
		for _, c := range haves {
			i, ok := x.Number(t.key, c)
			if !ok || t.asked[i] == wantBlock || !t.asked[i].outstanding() {
				continue
			}
			if t.asked[i] != wantPadding {
				t.openMax = min(t.openMax+probesGain, probesMax)
			}
			t.set(i, unasked)
			frames = append(frames, frame.Have{Channel: channel, Ranges: one(i)})
		}
		for _, c := range dontHaves {
			i, ok := x.Number(t.key, c)
			if ok && t.asked[i] == wantBlock {
				frames = append(frames, frame.Miss{Channel: channel, Reason: frame.MissGone, Ranges: one(i)})
			}
			if ok && t.asked[i].outstanding() {
				t.set(i, dontHave) // the peer keeps the want, and sends HAVE when it gets the leaf
			}
		}
		entries = append(entries, t.probe(x)...)
	}
	return frames, entries
}

// leaf returns the channel and number of a block that the peer was asked for, and records that want as answered.
func (bp *bitswapPeer) leaf(b block.Block, x leafIndex) (channel uint32, number int, ok bool) {
	for _, channel := range slices.Sorted(maps.Keys(bp.wantlists)) {
		t := bp.wantlists[channel]
		if i, ok := x.Number(t.key, b.Cid()); ok && t.asked[i] != unasked {
			t.set(i, unasked)
			return channel, i, true
		}
	}
	return 0, 0, false
}

// addBitswapPeer introduces a peer that speaks only bitswap to the swarm machine.
func (d *driver) addBitswapPeer(ctx context.Context, p peer.ID) {
	e := swarm.PeerUp{Peer: p, Near: d.x.allConns(p, d.x.isNear), Preferred: d.x.prefers(p), Bitswap: true}
	if d.bitswapPeers[p] == nil {
		d.bitswapPeers[p] = newBitswapPeer(p, d.x.newSeed())
		e.RTT = d.x.firstRTT(p)
	}
	d.stepSwarm(ctx, e)
}

// dropBitswapPeer forgets a bitswap peer.
func (d *driver) dropBitswapPeer(ctx context.Context, p peer.ID) {
	bp := d.bitswapPeers[p]
	if bp == nil {
		return
	}
	delete(d.bitswapPeers, p)
	d.stepSwarm(ctx, swarm.PeerDown{Peer: p})
	d.stepSwap(ctx, swap.Tell{Peer: p, Entries: bp.cancelAll()})
}

// sendToBitswapPeer translates frames and hands them to swap's outbox, which delivers them. For the swarm machine
// they are then sent.
func (d *driver) sendToBitswapPeer(ctx context.Context, bp *bitswapPeer, frames []frame.Frame) {
	retract := false // cancels would name the leaves to a peer that has lost its permission
	for _, t := range bp.wantlists {
		retract = retract || !d.swarm.MayAsk(t.key, bp.id)
	}
	entries, haves, answers := bp.toBitswap(frames, d.swarm)
	d.stepSwap(ctx, swap.Tell{Peer: bp.id, Entries: entries, Haves: haves, Full: retract})
	d.later(func() {
		if d.bitswapPeers[bp.id] == bp {
			d.stepSwarm(ctx, swarm.Frames{Peer: bp.id, Frames: answers})
			d.stepSwarm(ctx, swarm.Sent{Peer: bp.id})
		}
	})
}

// takeBitswapLeaves passes the parts of a message that concern leaves to the swarm machine, and returns the message
// for the swap machine.
func (d *driver) takeBitswapLeaves(ctx context.Context, e swap.Received) swap.Received {
	bp := d.bitswapPeers[e.Peer]
	if bp == nil || len(bp.wantlists) == 0 {
		return e
	}
	var blocks []block.Block
	for _, b := range e.Blocks {
		channel, i, ok := bp.leaf(b, d.swarm)
		if ok {
			d.stepSwarm(ctx, swarm.Leaf{Peer: e.Peer, Channel: channel, Number: i, Block: b})
		}
		if !ok || d.swap.Wants(b.Cid()) { // the swarm may not need it any more
			blocks = append(blocks, b)
		}
	}
	e.Blocks = blocks
	frames, entries := bp.toFrames(e.Haves, e.DontHaves, d.swarm)
	if len(entries) > 0 {
		d.stepSwap(ctx, swap.Tell{Peer: bp.id, Entries: entries})
	}
	if len(frames) > 0 {
		d.stepSwarm(ctx, swarm.Frames{Peer: e.Peer, Frames: frames})
	}
	return e
}

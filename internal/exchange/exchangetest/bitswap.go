package exchangetest

import (
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
)

const (
	entrySize = 50   // bytes of a want or a presence
	junkSize  = 1000 // bytes of a Corrupt node's block
	foundMax  = 20   // providers that a search names
)

func (n *Node) sendWants(a bitswap.Send) {
	c := n.life.conns[n.w.byID[a.Peer]]
	if c.sending {
		n.w.failf("%s begins a Send to %s before the last has ended", n, c.to)
	}
	c.sending = true
	c.bitswap(bitswap.Received{Full: a.Full, Entries: a.Entries, Haves: a.Haves, DontHaves: a.DontHaves}, 0, func(ok bool) {
		c.sending = false
		n.Step(bitswap.Sent{Peer: a.Peer, Failed: !ok})
	})
}

// bitswap writes a message that has size bytes of blocks.
func (c *conn) bitswap(e bitswap.Received, size int, sent func(ok bool)) {
	e.Peer = c.from.ID
	c.write(message{
		size:    size + entrySize*(len(e.Entries)+len(e.Haves)+len(e.DontHaves)),
		control: size == 0,
		partly:  func(size, left int) { c.to.Step(bitswap.Receiving{Peer: e.Peer, Size: size, Left: left}) },
		arrive:  func() { c.to.receive(c.from, e) },
		sent:    sent,
	})
}

func (n *Node) look(a bitswap.Look) {
	if n.life.looking[a.Peer] {
		n.w.failf("%s begins a Look for %s before the last has ended", n, string(a.Peer))
	}
	n.life.looking[a.Peer] = true
	e := bitswap.Looked{Peer: a.Peer}
	for _, c := range a.Cids {
		e.Blocks = append(e.Blocks, machine.Sized{Cid: c, Size: n.size(c)})
	}
	n.after(lookTime, func() {
		delete(n.life.looking, a.Peer)
		n.Step(e)
	})
}

func (n *Node) serve(a bitswap.Serve) {
	var reply bitswap.Received
	size := 0
	for _, c := range a.Cids {
		if n.Loses == nil || !n.Loses(c) {
			reply.Blocks = append(reply.Blocks, n.Store[c])
		}
		size += n.size(c)
	}
	n.Sent += size
	n.life.conns[n.w.byID[a.Peer]].bitswap(reply, size, func(ok bool) {
		n.Step(bitswap.Served{Peer: a.Peer, Seq: a.Seq, Size: size, Failed: !ok})
	})
}

// receive takes a message.
func (n *Node) receive(from *Node, e bitswap.Received) {
	if n.Manner != Honest {
		n.lie(from, e.Entries)
		e.Entries, e.Full = nil, false
	}
	for _, b := range e.Blocks {
		n.count(b)
	}
	n.Step(e)
}

// lie answers wants in the node's Manner.
func (n *Node) lie(to *Node, wants []bitswap.Entry) {
	var reply bitswap.Received
	for _, w := range wants {
		switch key := w.Cid.KeyString(); {
		case w.Cancel || n.Manner == Mute:
		case w.Have:
			reply.Haves = append(reply.Haves, w.Cid)
		case n.Manner == Corrupt:
			reply.Blocks = append(reply.Blocks, n.w.Block(junkSize))
		case n.Manner == Denier, n.Manner == Fickle && key[len(key)-1]%2 == 1:
			reply.DontHaves = append(reply.DontHaves, w.Cid)
		}
	}
	if len(reply.Haves)+len(reply.DontHaves)+len(reply.Blocks) > 0 {
		n.life.conns[to].bitswap(reply, junkSize*len(reply.Blocks), nil)
	}
}

// search is a search for providers that is under way.
type search struct{ end func() }

// find names some providers over the SearchTime. Records outlive their nodes, but cross no Split.
func (n *Node) find(c cid.Cid) {
	w, s, searches := n.w, new(search), n.life.searches
	s.end = func() {
		if searches[c] == s {
			delete(searches, c)
			n.Step(fetch.Found{Cid: c})
		}
	}
	searches[c] = s
	n.after(w.SearchTime, s.end)
	all := w.Providers[c]
	count, first := min(len(all), foundMax), 0
	if count < len(all) {
		first = w.Rand.IntN(len(all))
	}
	for i := range count {
		o := all[(first+i*len(all)/count)%len(all)]
		n.after(w.SearchTime*time.Duration(i+1)/time.Duration(count+1), func() {
			if searches[c] == s && o != n && !w.separates(n, o) {
				n.Step(fetch.Provider{Cid: c, Peer: o.ID})
			}
		})
	}
}

func (n *Node) stopFind(c cid.Cid) {
	if s := n.life.searches[c]; s != nil {
		n.after(0, s.end)
	}
}

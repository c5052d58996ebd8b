package bitswap

import (
	"maps"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
)

// A peer that speaks only bitswap takes part in a swarm too. It cannot announce its leaves, so it is probed for the
// missing ones with WANT_HAVEs. It keeps those that it answers with DONT_HAVE, and sends HAVE when it gets the leaf.

const (
	// probesStart is how many probes for one DAG may be open at a peer at first. Each HAVE adds probesGain, up to probesMax.
	probesStart = 32
	probesGain  = 8
	probesMax   = 256
	// paddedMin is how many entries should be waiting at a peer that owes blocks: see pad.
	paddedMin = 20
)

// channel is the fetch.Channel of one DAG to a peer outside the swarm.
type channel struct {
	*remote
	supplier *fetch.Supplier
	probes   map[int]probe // by leaf
	padding  int           // how many of them are padding
	limit    int           // of the others
	next     int           // the next leaf to probe
	requests map[int]bool  // leaves that were requested, and are not here
}

// probe is the state of a WANT_HAVE for a leaf.
type probe uint8

const (
	probeOpen    probe = iota + 1
	probeLacked        // the peer has answered DONT_HAVE
	probePadding       // it only lengthens the list
)

// Open begins to probe the peer for the leaves of a known DAG.
func (r *remote) Open(u *fetch.Supplier, _ fetch.Opening) fetch.Channel {
	c := &channel{remote: r, supplier: u, probes: make(map[int]probe), limit: probesStart, requests: make(map[int]bool)}
	r.channels = append(r.channels, c)
	c.probeFurther()
	return c
}

// Request sends a WANT_BLOCK for a leaf.
func (c *channel) Request(req *fetch.Request) {
	c.remote.Request(req)
	c.endProbe(req.Leaf)
	c.requests[req.Leaf] = true
	c.pad()
}

// Cancel withdraws a WANT_BLOCK for a leaf.
func (c *channel) Cancel(req *fetch.Request) (ended bool) {
	delete(c.requests, req.Leaf)
	return c.remote.Cancel(req)
}

// Close withdraws all entries of the channel.
func (c *channel) Close() {
	for _, leaf := range slices.Sorted(maps.Keys(c.requests)) {
		c.remote.Cancel(&fetch.Request{Cid: c.leaves()[leaf]})
	}
	for _, leaf := range slices.Sorted(maps.Keys(c.probes)) {
		c.endProbe(leaf)
	}
	c.channels = slices.DeleteFunc(c.channels, func(o *channel) bool { return o == c })
}

func (c *channel) leaves() []cid.Cid { return c.supplier.Download().Leaves() }

func (c *channel) beginProbe(leaf int, state probe, p priority) {
	c.probes[leaf] = state
	c.ask(c.leaves()[leaf], p).probes++
}

func (c *channel) endProbe(leaf int) {
	state := c.probes[leaf]
	if state == 0 {
		return
	}
	if state == probePadding {
		c.padding--
	}
	delete(c.probes, leaf)

	e := c.wantlist.entries[c.leaves()[leaf]]
	e.probes--
	c.release(e)
}

// probeFurther asks about further missing leaves, as far as the limit allows.
func (c *channel) probeFurther() {
	for ; len(c.probes)-c.padding < c.limit && c.next < len(c.leaves()); c.next++ {
		if c.probes[c.next] == 0 && !c.requests[c.next] && c.supplier.Download().Lacks(c.next) {
			c.beginProbe(c.next, probeOpen, first)
		}
	}
}

// pad keeps at least paddedMin entries waiting at a peer that owes leaves. Boxo serves the peers
// with the most entries first, counting up to 16, and others every ten seconds. The padding has
// the lowest priority and costs it a few bytes.
func (c *channel) pad() {
	for leaf := 0; len(c.requests)+c.padding < paddedMin && leaf < len(c.leaves()); leaf++ {
		if c.probes[leaf] == 0 && !c.requests[leaf] && c.wantlist.entries[c.leaves()[leaf]] == nil {
			c.beginProbe(leaf, probePadding, last)
			c.padding++
		}
	}
}

// presence takes a HAVE or a DONT_HAVE. A block counts as a HAVE.
func (c *channel) presence(name cid.Cid, has bool) {
	leaf, ok := c.supplier.Download().Number(name)
	if !ok {
		return
	}

	switch state := c.probes[leaf]; {
	case has && state != 0:
		if state != probePadding {
			c.limit = min(c.limit+probesGain, probesMax)
		}
		c.endProbe(leaf)
		c.supplier.Has(leaf, 1)
	case !has && state == probePadding:
		c.probes[leaf] = probeLacked
		c.padding--
	case !has && state != 0:
		c.probes[leaf] = probeLacked
	}
	c.probeFurther()
}

// arrived ends the probe for a leaf that has come in any way. A peer that lacked it probably fetches the DAG too, and
// is told if the leaf is stored.
func (c *channel) arrived(name cid.Cid, isStored bool) {
	leaf, ok := c.supplier.Download().Number(name)
	if !ok {
		return
	}
	if isStored && c.probes[leaf] == probeLacked && c.m.mayServe(c.remote, name) && c.outbox.answers() < answersMax {
		c.m.sendPresence(c.remote, name, true)
	}
	c.endProbe(leaf)
	c.probeFurther()
}

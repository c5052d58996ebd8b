package exchangetest

import (
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/swap"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// aheadMax is how many wants of a Fetch are open at a time, as in package unixfs.
const aheadMax = 1024

// Fetch is a session that gets a file. It divides the blocks between the machines as
// exchange/dispatch.go does: the swarm has those that it claims, and bitswap the others.
type Fetch struct {
	Failed map[swap.Phase]int // blocks that were given up
	Took   time.Duration
	Ended  bool // every block has come or was given up

	n       *Node
	life    *life
	session uint64
	cids    []cid.Cid
	asked   int // of cids
	open    map[cid.Cid]bool
	parked  []cid.Cid // until the swarm has settled its claims
	done    func()
}

// OK reports whether all blocks have come.
func (f *Fetch) OK() bool { return f.Ended && len(f.Failed) == 0 }

// Over reports whether the fetch has ended, or its node went down.
func (f *Fetch) Over() bool { return f.Ended || f.life != f.n.life }

// Fetch gets a file's root, and then its leaves; cids is File.Cids, or only the root. The network
// fails unless the fetch is over in time. done, if not nil, is called when it has ended. The node
// must speak bitswap.
func (n *Node) Fetch(cids []cid.Cid, within time.Duration, done func(*Fetch)) *Fetch {
	w, l, began := n.w, n.life, n.w.now
	l.sessions++
	f := &Fetch{Failed: make(map[swap.Phase]int), n: n, life: l, session: l.sessions, cids: cids, open: make(map[cid.Cid]bool)}
	f.done = func() {
		f.Took = w.now - began
		if done != nil {
			done(f)
		}
	}
	l.fetches = append(l.fetches, f)
	e := swarm.Fetch{ID: f.session, Root: cids[0]}
	if len(cids) == 1 {
		e.Order = swarm.Parts
	}
	n.Step(swap.Begin{Session: f.session, Root: cids[0]})
	n.Step(e)
	n.after(0, func() { f.ask(1) })
	w.deadlines++
	w.After(within, func() {
		w.deadlines--
		if !f.Over() {
			w.failf("%s: %d of %d blocks are not answered within %v", n, len(cids)-f.asked+len(f.open), len(cids), within)
		}
	})
	return f
}

// ask opens wants up to a limit, or ends the fetch if none is left.
func (f *Fetch) ask(most int) {
	n, l := f.n, f.life
	var cids []cid.Cid
	for ; f.asked < len(f.cids) && len(f.open) < most; f.asked++ {
		if c := f.cids[f.asked]; !n.Has(c) {
			l.waiting++
			if l.waiting == 1 {
				l.since = n.w.now
			}
			f.open[c], cids = true, append(cids, c)
		}
	}
	f.route(cids)
	if len(f.open) == 0 && !f.Ended {
		f.Ended = true
		l.fetches = slices.DeleteFunc(l.fetches, func(o *Fetch) bool { return o == f })
		n.Step(swarm.Leave{ID: f.session})
		n.Step(swap.CloseSession{Session: f.session})
		f.done()
	}
}

func (f *Fetch) claim(c cid.Cid) swarm.Claim {
	if f.n.Swarm == nil {
		return swarm.Unclaimed
	}
	return f.n.Swarm.Claim(f.session, c)
}

// route gives each open want to the machine that is to get it.
func (f *Fetch) route(cids []cid.Cid) {
	var by [3][]cid.Cid
	for _, c := range f.stillOpen(cids) {
		claim := f.claim(c)
		by[claim] = append(by[claim], c)
	}
	f.parked = append(f.parked, by[swarm.Undecided]...)
	if claimed := by[swarm.Claimed]; len(claimed) > 0 {
		f.n.Step(swarm.Hurry{ID: f.session, Cids: claimed, Soon: true})
	}
	f.wantByCID(by[swarm.Unclaimed])
}

// wantByCID asks bitswap for those blocks that are still open.
func (f *Fetch) wantByCID(cids []cid.Cid) {
	cids = f.stillOpen(cids)
	if len(cids) > 0 {
		f.n.Step(swap.Want{Session: f.session, Cids: cids})
	}
}

func (f *Fetch) stillOpen(cids []cid.Cid) []cid.Cid {
	return slices.DeleteFunc(slices.Clone(cids), func(c cid.Cid) bool { return !f.open[c] })
}

// settled routes the wants again, after the swarm has changed its claims.
func (f *Fetch) settled() {
	claimed := slices.DeleteFunc(f.stillOpen(f.cids), func(c cid.Cid) bool { return f.claim(c) != swarm.Claimed })
	if len(claimed) > 0 {
		f.n.Step(swap.Drop{Session: f.session, Cids: claimed})
	}
	again := append(f.parked, claimed...)
	f.parked = nil
	f.route(again)
}

// answer closes a want.
func (f *Fetch) answer(c cid.Cid) {
	n, l := f.n, f.life
	delete(f.open, c)
	l.waiting--
	if l.waiting == 0 {
		n.w.Tally.Waited += n.w.now - l.since
	}
	n.after(0, func() { f.ask(aheadMax) })
}

// failed gives up a block that bitswap cannot get, unless a swarm may soon have it.
func (n *Node) failed(a swap.Fail) {
	n.w.Tally.Failed++
	for _, f := range n.waitersOf(a.Cid) {
		n.Step(swarm.Missing{ID: f.session, Cid: a.Cid})
		if f.open[a.Cid] && f.claim(a.Cid) == swarm.Unclaimed {
			if n.Swap.Wants(a.Cid) { // the swarm has handed it over again meanwhile
				n.Step(swap.Drop{Session: f.session, Cids: []cid.Cid{a.Cid}})
			}
			f.Failed[a.Reason.Phase]++
			f.answer(a.Cid)
		}
	}
}

// mustWait checks that bitswap answers only what was asked. A test that sends its own wants checks that itself.
func (n *Node) mustWait(c cid.Cid) {
	if n.life.sessions > 0 && len(n.waitersOf(c)) == 0 {
		n.w.failf("%s: %s is answered, but no fetch waits for it", n, c)
	}
}

func (n *Node) waitersOf(c cid.Cid) []*Fetch {
	return slices.DeleteFunc(slices.Clone(n.life.fetches), func(f *Fetch) bool { return !f.open[c] })
}

func (n *Node) fetchesOf(ids []uint64) []*Fetch {
	return slices.DeleteFunc(slices.Clone(n.life.fetches), func(f *Fetch) bool { return !slices.Contains(ids, f.session) })
}

package exchangetest

import (
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
)

// aheadMax is how many wants of a Fetch are open at a time, as in package unixfs.
const aheadMax = 1024

// Fetch is a session that gets a file, as a reader does that prefetches.
type Fetch struct {
	Failed map[fetch.Phase]int // blocks that were given up
	Took   time.Duration
	Ended  bool // every block has come or was given up

	n       *Node
	life    *life
	session uint64
	cids    []cid.Cid
	asked   int // of cids
	open    map[cid.Cid]bool
	done    func()
}

// OK reports whether all blocks have come.
func (f *Fetch) OK() bool { return f.Ended && len(f.Failed) == 0 }

// Over reports whether the fetch has ended, or its node went down.
func (f *Fetch) Over() bool { return f.Ended || f.life != f.n.life }

// Fetch gets a file's root, and then its leaves; cids is File.Cids, or only the root. The network
// fails unless the fetch is over in time. done, if not nil, is called when it has ended.
func (n *Node) Fetch(cids []cid.Cid, within time.Duration, done func(*Fetch)) *Fetch {
	w, l, began := n.w, n.life, n.w.now
	l.sessions++
	f := &Fetch{Failed: make(map[fetch.Phase]int), n: n, life: l, session: l.sessions, cids: cids, open: make(map[cid.Cid]bool)}
	f.done = func() {
		f.Took = w.now - began
		if done != nil {
			done(f)
		}
	}
	l.fetches = append(l.fetches, f)
	e := fetch.DAG{Session: f.session, Root: cids[0]}
	if len(cids) == 1 {
		e.Order = fetch.OnDemand
	}
	if n.Protocols != BitswapOnly {
		n.Step(e)
	}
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
	if len(cids) > 0 {
		n.Step(fetch.Want{Session: f.session, Cids: cids})
	}
	if len(f.open) == 0 && !f.Ended {
		f.Ended = true
		l.fetches = slices.DeleteFunc(l.fetches, func(o *Fetch) bool { return o == f })
		n.Step(fetch.Close{Session: f.session})
		f.done()
	}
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

// failed ends the waits for a block that was given up.
func (n *Node) failed(a fetch.Fail) {
	n.mustWait(a.Cid)
	n.w.Tally.Failed++
	for _, f := range n.waitersOf(a.Cid) {
		f.Failed[a.Reason.Phase]++
		f.answer(a.Cid)
	}
}

// mustWait checks that the engine answers only what was asked. A test that sends its own wants checks that itself.
func (n *Node) mustWait(c cid.Cid) {
	if n.life.sessions > 0 && len(n.waitersOf(c)) == 0 {
		n.w.failf("%s: %s is answered, but no fetch waits for it", n, c)
	}
}

func (n *Node) waitersOf(c cid.Cid) []*Fetch {
	return slices.DeleteFunc(slices.Clone(n.life.fetches), func(f *Fetch) bool { return !f.open[c] })
}

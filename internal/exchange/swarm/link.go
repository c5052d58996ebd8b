package swarm

import (
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/leafset"
	"github.com/p2pnode/p2pnode/internal/exchange/tail"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// link is the state of one DAG between this node and one peer. Each side may have opened a channel to
// fetch from the other.
type link struct {
	r *remote
	d *dag

	has   leafset.Set   // announced by the peer; nil until the DAG is known
	early []frame.Range // announced before that
	tails map[int]int   // bytes that it has announced of other leaves

	mine     outChannel
	supplier *fetch.Supplier // nil unless the peer takes part in our download of the DAG
	unproven []tail.Slice    // that have overtaken their successors
	unstored map[int]bool    // leaves that it has sent and that we have not announced as stored; see splitVisible and confirm

	theirs   inChannel
	hidden   leafset.Set // stored leaves that the peer may not see; nil if there are none
	queue    *upload.Queue
	receiver *receiverState // nil until theirs has been open
}

type channelState uint8

const (
	channelClosed   channelState = iota
	channelOpening               // the Open is not answered yet
	channelDeferred              // theirs only: we have answered that we do not know the leaves yet
	channelOpen
)

// inChannel is a channel that the peer has opened.
type inChannel struct {
	number uint32
	state  channelState
	open   frame.Open
	cause  cid.Cid       // why the DAG's key is masked
	early  []frame.Range // requested before our answer
	ending map[int]bool  // cancelled pulls with slices in flight

	numbering *numbering // nil until the peer has stated it
}

// isPending reports whether the channel waits for the DAG to become known.
func (c *inChannel) isPending() bool { return c.state == channelOpening || c.state == channelDeferred }

// link returns the link between a peer and a DAG, creating it if necessary.
func (m *Machine) link(r *remote, d *dag) *link {
	if l := r.linkTo(d); l != nil {
		return l
	}
	l := &link{r: r, d: d, tails: make(map[int]int), unstored: make(map[int]bool), queue: r.up.Open(&d.stock)}
	if d.state == dagKnown {
		l.has = leafset.New(len(d.leaves))
	}
	r.links = append(r.links, l)
	d.links = append(d.links, l)
	return l
}

// unlink forgets a link. The scheduler has ended its requests, or is about to.
func (m *Machine) unlink(l *link) {
	l.removeLeaves()
	m.uploads.Close(l.queue)
	l.mine, l.theirs, l.supplier = outChannel{}, inChannel{}, nil
	l.r.links = slices.DeleteFunc(l.r.links, func(o *link) bool { return o == l })
	l.d.links = slices.DeleteFunc(l.d.links, func(o *link) bool { return o == l })
}

// linkTo returns the peer's link to a DAG, or nil.
func (r *remote) linkTo(d *dag) *link { return find(r.links, func(l *link) bool { return l.d == d }) }

// byMine returns the link on which we have opened a channel, or nil.
func (r *remote) byMine(number uint32) *link {
	return find(r.links, func(l *link) bool { return l.mine.state != channelClosed && l.mine.number == number })
}

// byTheirs returns the link on which the peer has opened a channel, or nil.
func (r *remote) byTheirs(number uint32) *link {
	return find(r.links, func(l *link) bool { return l.theirs.state != channelClosed && l.theirs.number == number })
}

func find[T any](items []*T, match func(*T) bool) *T {
	if k := slices.IndexFunc(items, match); k >= 0 {
		return items[k]
	}
	return nil
}

func count[T any](list []T, match func(T) bool) (n int) {
	for _, x := range list {
		if match(x) {
			n++
		}
	}
	return n
}

// addLeaves records that the peer has leaves, and tells the download. It ignores those that we do not count: see numbering.go.
func (l *link) addLeaves(list []frame.Range) {
	for _, r := range list {
		if r.First+r.Count > len(l.d.leaves) {
			return
		}
		for i := r.First; i < r.First+r.Count; i++ {
			l.addLeaf(i)
		}
		if l.supplier != nil {
			l.supplier.Has(r.First, r.Count)
		}
	}
}

func (l *link) addLeaf(i int) {
	if l.has.Has(i) {
		return
	}
	l.has.Add(i)
	delete(l.tails, i)
	l.noteReceived(i)

	l.d.stock.AddHolder(i)
	if l.d.stock.Holders(i) == 2 {
		for _, o := range l.d.links {
			o.queue.PassedOn(i)
		}
	}
}

// loseLeaves forgets that the peer has some leaves, and tells the download.
func (l *link) loseLeaves(list []frame.Range) {
	for _, r := range list {
		for i := r.First; i < min(r.First+r.Count, len(l.d.leaves)); i++ {
			if l.receiver != nil && l.has.Has(i) {
				l.receiver.hasLost = true
			}
			l.removeLeaf(i)
			if l.supplier != nil {
				l.supplier.Loses(i)
			}
		}
	}
}

// removeLeaves forgets all that the peer has announced.
func (l *link) removeLeaves() {
	l.early = nil
	clear(l.tails)
	for i := range l.has.All() {
		l.removeLeaf(i)
	}
}

// removeLeaf forgets that the peer has a leaf.
func (l *link) removeLeaf(i int) {
	delete(l.tails, i)
	if l.has.Has(i) {
		l.has.Remove(i)
		l.d.stock.RemoveHolder(i)
	}
}

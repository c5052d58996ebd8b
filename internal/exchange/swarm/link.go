package swarm

import (
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/tail"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// link is the state of one DAG between this node and one peer. Each side may have opened a channel to
// fetch from the other.
type link struct {
	r *remote
	d *dag

	has      leaves        // nil until the DAG is known
	early    []frame.Range // announced before that
	tails    map[int]int   // bytes that it has of other leaves
	hasSome  leaves        // those of has and of tails
	unproven []tail.Slice  // that have overtaken their successors

	mine       outChannel
	asks       []*ask            // oldest first
	byLeaf     map[int]*ask      // the same
	lapsed     map[int]bool      // leaves that it owes without an ask; see silence.go
	cancels    int               // how many of them are cancelled
	asking     []int             // leaves for the next Request
	steals     int               // leaves being cancelled elsewhere in this peer's favour
	barred     map[int]time.Time // leaves to get elsewhere, and until when
	barsLifted bool              // see liftBars
	denials    map[int]int       // by leaf, how often it answered a request with a Miss
	unstored   map[int]bool      // leaves that it has sent and that we have not announced as stored; see splitVisible and confirm
	reopens    int               // see reopensMax

	theirs   inChannel
	hidden   leaves // stored leaves that the peer may not see; nil if there are none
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

// outChannel is a channel that we have opened.
type outChannel struct {
	number     uint32
	state      channelState
	nodes      nodesState
	peer       peerKnowledge
	activeAt   time.Time     // when it was opened, or nodes last arrived
	walking    bool          // some nodes have arrived
	arriving   int           // bytes of further ones
	numbered   bool          // see stateNumbering
	askedEarly bool          // see askEarly
	outrun     bool          // it was closed for a faster peer
	overdue    bool          // it is so late that others are asked as well
	pushed     int           // leaves that follow the nodes unrequested
	missed     []frame.Range // those of them that were refused before they were known
	reopenAt   time.Time     // after a refusal
	refused    uint32        // the number of the channel, if it was ended as unknown
}

func (c *outChannel) becomeClosed() {
	c.state, c.number, c.nodes, c.pushed = channelClosed, 0, nodesUnasked, 0
}

// nodesState says whether a channel is to bring the DAG's nodes.
type nodesState uint8

const (
	nodesUnasked nodesState = iota
	nodesAsked
	nodesDeferred // the peer is still fetching them itself
)

// peerKnowledge is a peer's last statement about a DAG.
type peerKnowledge uint8

const (
	peerUnheard peerKnowledge = iota
	peerSeeks                 // it does not know the leaves yet
	peerKnows
)

// link returns the link between a peer and a DAG, creating it if necessary.
func (m *Machine) link(r *remote, d *dag) *link {
	if l := r.linkTo(d); l != nil {
		return l
	}
	l := &link{r: r, d: d, byLeaf: make(map[int]*ask), lapsed: make(map[int]bool), barred: make(map[int]time.Time), denials: make(map[int]int), unstored: make(map[int]bool), queue: r.up.Open(&d.stock)}
	l.tails = make(map[int]int)
	if d.state == dagKnown {
		l.has, l.hasSome = newLeaves(len(d.leaves)), newLeaves(len(d.leaves))
	}
	r.links = append(r.links, l)
	d.links = append(d.links, l)
	return l
}

// unlink forgets a link. Its open requests go to other peers.
func (m *Machine) unlink(l *link) {
	m.takeBackAll(l)
	l.removeLeaves()
	m.uploads.Close(l.queue)
	l.mine.becomeClosed()
	l.theirs = inChannel{}
	l.r.links = slices.DeleteFunc(l.r.links, func(o *link) bool { return o == l })
	l.d.links = slices.DeleteFunc(l.d.links, func(o *link) bool { return o == l })
	if l.d.state == dagAsked {
		m.seek(l.d)
	}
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
	for _, x := range items {
		if match(x) {
			return x
		}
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

// owesNodes reports whether the peer is expected to send nodes.
func (l *link) owesNodes() bool { return l.mine.nodes == nodesAsked && l.d.state == dagAsked }

// owesAnswer reports whether the peer is expected to answer an Open or to send nodes.
func (l *link) owesAnswer() bool { return l.mine.state == channelOpening || l.owesNodes() }

// isBarred reports whether the peer has lately told us to get the leaf elsewhere.
func (l *link) isBarred(now time.Time, i int) bool {
	until, known := l.barred[i]
	if known && !now.Before(until) {
		delete(l.barred, i)
		return false
	}
	return known
}

// denialsMax is how often a peer may announce a leaf and then deny it. If it has denied many more
// leaves than it has sent, once is enough.
const denialsMax = upload.RedirectsMax + 2

// isBelieved reports whether the peer's announcement of a leaf counts.
func (l *link) isBelieved(i int) bool {
	if l.denials[i] == 0 {
		return true
	}
	return l.denials[i] < denialsMax && l.r.record.denials <= denialsMax+l.r.src.Blocks()
}

// addLeaves records that the peer has leaves. It ignores those that we do not count: see numbering.go.
func (m *Machine) addLeaves(l *link, list []frame.Range) {
	d, gained := l.d, false
	for _, r := range list {
		if r.First+r.Count > len(d.leaves) {
			break
		}
		for i := r.First; i < r.First+r.Count; i++ {
			if !l.has.has(i) && l.isBelieved(i) {
				l.addLeaf(m.now, i)
				gained = true
			}
		}
	}
	if gained && d.fetch != nil {
		d.fetch.shortage.gainedAt = m.now
		m.touch(d)
	}
}

func (l *link) addLeaf(now time.Time, i int) {
	d := l.d
	l.has.add(i)
	l.hasSome.add(i)
	delete(l.tails, i)
	l.noteReceived(i)
	d.stock.AddHolder(i)
	holders := d.stock.Holders(i)
	if holders == 1 && d.fetch != nil && !d.have.has(i) && l.theirs.state != channelClosed && l.denials[i] == 0 {
		d.fetch.shortage.appearedAt = now
	}
	if holders == 2 {
		for _, o := range d.links {
			o.queue.PassedOn(i)
		}
	}
}

// removeLeaves forgets all that the peer has announced.
func (l *link) removeLeaves() {
	l.early = nil
	for w, word := range l.hasSome {
		for i := range inWord(w, word) {
			l.removeLeaf(i)
		}
	}
}

// removeLeaf forgets that the peer has a leaf.
func (l *link) removeLeaf(i int) {
	if l.has == nil {
		return
	}
	l.hasSome.remove(i)
	delete(l.tails, i)
	if l.has.has(i) {
		l.has.remove(i)
		l.d.stock.RemoveHolder(i)
	}
}

package exchange

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/recycle"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/partial"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// takeFrame passes a frame on: nodes and leaves once they are verified, control frames at the
// peer's rate.
func (r *inStream) takeFrame(ctx context.Context, buf []byte) (blocks bool, err error) {
	x, p := r.x, r.peer
	f, err := frame.Decode(buf)
	if f == nil { // malformed, or of an unknown type
		return false, err
	}
	if isData, err := r.takeData(ctx, f); isData {
		return true, err
	}

	if err := r.leaves.WaitN(ctx, leavesOf(f)); err != nil {
		return false, err
	}
	switch f := f.(type) {
	case frame.Offer: // Decode has checked its root
		x.offers.add(Offered{p, f.Root, f.Size})
		return false, nil
	case frame.Open:
		if err := x.missGate.pass(ctx, &r.account, openMiss); err != nil {
			return false, err
		}
	}
	return false, x.post(ctx, func(ctx context.Context, d *driver) { d.receiveControl(ctx, p, r.stream, f) })
}

// takeData passes a frame of the data streams on, and reports whether it is one.
func (r *inStream) takeData(ctx context.Context, f frame.Frame) (isData bool, err error) {
	x, p := r.x, r.peer
	switch f := f.(type) {
	case frame.Nodes:
		return true, x.takeNodes(ctx, p, f)
	case frame.Index:
		return true, x.takeIndex(ctx, p, f)
	case frame.Block:
		return true, x.takeLeaf(ctx, p, f, r.buffer)
	case frame.Slice:
		if err := r.leaves.WaitN(ctx, openLeaves); err != nil { // a few bytes may cost a review of the fetch
			return true, err
		}
		return true, x.takeSlice(ctx, p, f)
	case frame.Part:
		if err := r.leaves.WaitN(ctx, openLeaves); err != nil { // a few bytes may cost a copy of a leaf
			return true, err
		}
		return true, x.takePart(ctx, p, f)
	case frame.Pieces:
		if err := r.leaves.WaitN(ctx, answerLeaves); err != nil {
			return true, err
		}
		return true, x.post(ctx, swarm.Described{Peer: p, Pieces: f})
	case frame.Patch:
		if err := r.leaves.WaitN(ctx, answerLeaves); err != nil {
			return true, err
		}
		return true, x.post(ctx, swarm.Patched{Peer: p, Patch: f})
	case frame.Packed: // we have stopped fetching from the peer
		return true, nil
	}
	return false, nil
}

// leavesOf returns a frame's cost for the rate limit inbound.leaves: the number of leaves that the engine must look at.
func leavesOf(f frame.Frame) int {
	var list []frame.Range
	switch f := f.(type) {
	case frame.Open:
		return openLeaves
	case frame.Describe:
		return 1 + len(f.Spans)
	case frame.Fill:
		return 1 + len(f.Spans)
	case frame.Request:
		list = f.Ranges
	case frame.Cancel:
		list = f.Ranges
	case frame.Got:
		list = f.Ranges
	case frame.Lost:
		list = f.Ranges
	case frame.Have:
		list = f.Ranges
	case frame.Miss:
		list = f.Ranges
	}
	n := 1
	for _, r := range list {
		n += r.Count
	}
	return min(n, leafBurst)
}

// channelID names a channel with a peer.
type channelID struct {
	peer    peer.ID
	channel uint32
}

// reception is the state for verifying the nodes and leaves that arrive on a channel that this side has opened.
type reception struct {
	key skeleton.Key

	mu       sync.Mutex // guards the following fields
	walk     *skeleton.Walk
	trailing int           // leaves among the items since the last node
	repeated int           // of those, how many a resumed walk is still to be sent again
	leaves   []cid.Cid     // nil while they are not known
	pushes   bool          // the peer may push leaves before their CIDs are known
	early    []frame.Block // the leaves that it has pushed so far
	credit   int           // bytes that it may still push
}

// brokenWalk is a walk whose channel has ended with the peer's streams. Only the same peer continues it, because the leaves in
// it rest on that peer's word.
type brokenWalk struct {
	peer     peer.ID
	walk     *skeleton.Walk
	trailing int
}

// keepWalk takes the unfinished walk out of a reception. It is kept until its fetch ends, or a longer one replaces it.
func (d *driver) keepWalk(p peer.ID, r *reception) {
	r.mu.Lock()
	defer r.mu.Unlock()
	old, exists := d.walks[r.key]
	if r.walk == nil || (exists && old.walk.Nodes() >= r.walk.Nodes()) {
		return
	}
	d.walks[r.key] = brokenWalk{p, r.walk, r.trailing}
	r.walk = nil
}

// openChannel prepares for the answers to an Open, and returns it as it is to be sent.
func (d *driver) openChannel(p peer.ID, f frame.Open) frame.Open {
	key := skeleton.NewKey(f.Root, f.Stops)
	r := &reception{key: key, leaves: d.engine.Swarm.Leaves(key)}
	if f.Nodes {
		r.walk, r.pushes, r.credit = skeleton.New(f.Root, f.Stops...), true, f.Credit
	}
	if old := d.walks[key]; f.Nodes && old.peer == p {
		delete(d.walks, key)
		r.walk, r.trailing, r.repeated = old.walk, old.trailing, old.trailing
		f.From = old.walk.Nodes()
	}

	d.x.mu.Lock()
	defer d.x.mu.Unlock()
	d.x.receptions[channelID{p, f.Channel}] = r
	return f
}

func (x *Exchange) closeChannel(id channelID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.receptions, id)
}

// fetchesFrom reports whether this side has an open channel to a peer, or has asked it for a block.
func (x *Exchange) fetchesFrom(p peer.ID) bool {
	if _, asked := x.asked.Load(p); asked {
		return true
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for id := range x.receptions {
		if id.peer == p {
			return true
		}
	}
	return false
}

// receptionOf returns the state of an open channel, or nil.
func (x *Exchange) receptionOf(p peer.ID, channel uint32) *reception {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.receptions[channelID{p, channel}]
}

// loaded gives the receptions a DAG's leaves, before the engine learns them.
func (d *driver) loaded(ctx context.Context, e swarm.Loaded) {
	for _, r := range d.x.receptions {
		if r.key == e.Key && e.Err == nil {
			r.mu.Lock()
			r.leaves = e.Index.Leaves
			r.mu.Unlock()
		}
	}
	d.step(ctx, e)
}

// takeNodes verifies nodes against the walk of the channel.
func (x *Exchange) takeNodes(ctx context.Context, p peer.ID, f frame.Nodes) error {
	r := x.receptionOf(p, f.Channel)
	if r == nil {
		return nil
	}
	nodes, err := x.verify(r, f.Items)
	switch {
	case errors.Is(err, errDeniedPart):
		return x.post(ctx, fetch.Denied{Key: r.key}) // the peer is not at fault
	case err != nil:
		return x.post(ctx, swarm.Indexed{Peer: p, Channel: f.Channel, Err: err})
	case len(nodes) == 0:
		return x.post(ctx, swarm.Walked{Peer: p, Channel: f.Channel})
	}
	size := int64(0)
	for _, b := range nodes {
		size += int64(b.Size())
	}
	if err := x.unsaved.Acquire(ctx, size); err != nil {
		return err
	}
	return x.post(ctx, arrival{event: swarm.Walked{Peer: p, Channel: f.Channel, Nodes: nodes}, size: size})
}

// verify checks items against the next steps of the walk, and returns the nodes among them, or none if no walk is
// running. It must not block, because the loop may be waiting for r.mu.
func (x *Exchange) verify(r *reception, items []frame.Item) (nodes []block.Block, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.walk == nil {
		return nil, nil // the nodes were not requested, or an earlier one was wrong
	}
	for _, item := range items {
		b, err := x.takeItem(r, item)
		if err != nil {
			r.walk = nil
			return nil, err
		}
		if b.Cid().Defined() {
			nodes = append(nodes, b)
		}
	}
	return nodes, nil
}

// takeItem advances the walk by one node or by a run of leaves.
func (x *Exchange) takeItem(r *reception, item frame.Item) (block.Block, error) {
	known := min(item.Leaves, r.repeated)
	r.repeated -= known
	for range item.Leaves - known {
		r.trailing++
		if err := r.walk.Leaf(); err != nil {
			return block.Block{}, err
		}
	}
	if item.Leaves > 0 {
		return block.Block{}, nil
	}

	r.trailing, r.repeated = 0, 0
	c, ok := r.walk.Next()
	if !ok {
		return block.Block{}, errBeyond
	}
	b, err := block.Verify(c, item.Data)
	if err != nil {
		return block.Block{}, err
	}
	links, err := x.links(b)
	if err != nil {
		return block.Block{}, err
	}
	return b, r.walk.Node(b.Size(), links)
}

var errBeyond = errors.New("nodes beyond the end of the DAG")

// takeIndex handles the Index frame, which follows a channel's last node.
func (x *Exchange) takeIndex(ctx context.Context, p peer.ID, f frame.Index) error {
	r := x.receptionOf(p, f.Channel)
	if r == nil {
		return nil
	}
	e := r.index(p, f)
	if e == nil {
		return nil
	}
	if err := x.post(ctx, *e); err != nil {
		return err
	}
	for _, b := range r.setLeaves(e.Leaves) {
		if err := x.takeLeaf(ctx, p, b, nil); err != nil {
			return err
		}
	}
	return nil
}

// index ends the walk and checks the Index frame against it. It returns nil if no walk was running.
func (r *reception) index(p peer.ID, f frame.Index) *swarm.Indexed {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.walk == nil {
		return nil
	}
	e := &swarm.Indexed{Peer: p, Channel: f.Channel, Nodes: r.walk.Nodes(), Pushed: f.Pushed}
	c, more := r.walk.Next()
	switch leaves := r.walk.Leaves(); {
	case more:
		e.Err = fmt.Errorf("walk ends before %s", c)
	case f.Nodes != e.Nodes || f.Leaves != len(leaves) || f.Pushed > len(leaves):
		e.Err = fmt.Errorf("index declares %d nodes and %d leaves (%d pushed), but the DAG has %d and %d", f.Nodes, f.Leaves, f.Pushed, e.Nodes, len(leaves))
	default:
		e.Leaves, e.Inner = leaves, r.walk.Inner()
	}
	r.walk = nil
	return e
}

// setLeaves records the CIDs of the leaves, and returns the leaves that were pushed earlier. The Indexed event must
// be posted first, or the loop could not place a leaf that arrives on another stream.
func (r *reception) setLeaves(leaves []cid.Cid) (early []frame.Block) {
	r.mu.Lock()
	defer r.mu.Unlock()
	early = r.early
	r.leaves, r.early, r.pushes = leaves, nil, false
	return early
}

// takeLeaf queues a leaf for verification, and takes over its buffer. A leaf without a known CID is not hashed.
func (x *Exchange) takeLeaf(ctx context.Context, p peer.ID, f frame.Block, buffer *recycle.Buffer) error {
	r := x.receptionOf(p, f.Channel)
	if r == nil {
		return nil
	}
	c := r.leafCid(f)
	if !c.Defined() {
		return nil
	}
	return x.hash(ctx, hashJob{size: int64(len(f.Data)), leaf: unverified{Block: f, from: p, cid: c, buffer: buffer}})
}

// takePart joins the end of a leaf to the beginning that the engine has kept, and queues the whole for verification.
// Any other part answers no request.
func (x *Exchange) takePart(ctx context.Context, p peer.ID, f frame.Part) error {
	r := x.receptionOf(p, f.Channel)
	if r == nil || f.Offset+len(f.Data) < f.Size {
		return nil
	}
	base, err := call(ctx, x, func(_ context.Context, d *driver, reply chan<- partial.Prefix) {
		reply <- d.engine.Swarm.Base(p, f.Channel, f.Number)
	})
	if err != nil {
		return err
	}
	if len(base.Data) == 0 || len(base.Data) < f.Offset {
		return x.post(ctx, swarm.Surplus{Peer: p, Channel: f.Channel, Number: f.Number, Size: len(f.Data)})
	}

	leaf := unverified{from: p, offset: f.Offset, joined: base.Join(p, f.Offset, f.Data)}
	leaf.Block = frame.Block{Channel: f.Channel, Number: f.Number, Data: leaf.joined.Data}
	leaf.cid = r.leafCid(leaf.Block)
	if !leaf.cid.Defined() {
		return nil
	}
	return x.hash(ctx, hashJob{size: int64(f.Size), leaf: leaf})
}

// leafCid returns a leaf's CID, or cid.Undef if that is unknown. A leaf that has overtaken the nodes is kept until
// they arrive, within the credit.
func (r *reception) leafCid(f frame.Block) cid.Cid {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case f.Number < len(r.leaves):
		return r.leaves[f.Number]
	case r.pushes && len(r.early) < frame.RequestedMax && len(f.Data) <= r.credit:
		r.credit -= len(f.Data)
		r.early = append(r.early, f)
	}
	return cid.Undef
}

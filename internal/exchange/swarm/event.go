package swarm

import (
	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/partial"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/tail"
)

// Event is something that happened to the machine. See Machine.Handle.
type Event interface{ apply(*Machine) }

// Index lists a DAG's blocks, and which of its leaves the store has.
type Index struct {
	Leaves []cid.Cid
	Sizes  []int // bytes of each leaf; -1 if it is missing
	Nodes  int
	Inner  []cid.Cid // the nodes; nil if the Load named the leaves
}

// Events of the network.
type (
	// PathDepth says how many replies must be written at a time to fill the path to a peer, or 0 if that is unknown.
	PathDepth struct {
		Peer  peer.ID
		Depth int
	}
	// Frames carries frames from a peer's control stream, in order.
	Frames struct {
		Peer   peer.ID
		Frames []frame.Frame
	}
	// Receiving means that size more bytes of nodes or of a leaf came in.
	Receiving struct {
		Peer peer.ID
		Size int // bytes
		Left int // bytes of the frame that are still to come; 0 if unknown
		// Head is the frame so far, by frame.DecodeHead. Its bytes must stay as they are until its Leaf or Corrupt.
		Head frame.Frame
	}
	// Walked means that some of the nodes have arrived and were verified.
	Walked struct {
		Peer    peer.ID
		Channel uint32
		Nodes   []block.Block
	}
	// Indexed means that all nodes have arrived and were verified, so the leaves are known. Err is set if nodes
	// were missing or wrong.
	Indexed struct {
		Peer    peer.ID
		Channel uint32
		Leaves  []cid.Cid
		Inner   []cid.Cid // the nodes
		Nodes   int
		Pushed  int // leading leaves that follow as if requested
		Err     error
	}
	// Leaf is a verified leaf that has arrived.
	Leaf struct {
		Peer    peer.ID
		Channel uint32
		Number  int
		Block   block.Block
		Offset  int  // bytes of it that had come earlier
		Mixed   bool // some of those came from another peer
	}
	// Slice is a slice that has arrived. The driver has hashed it, and the machine checks it.
	Slice struct {
		Peer peer.ID
		tail.Slice
	}
	// Corrupt is a leaf whose bytes do not match its CID.
	Corrupt struct {
		Peer    peer.ID
		Channel uint32
		Number  int
		Size    int            // bytes
		Joined  partial.Prefix // the leaf, if it was resumed
	}
	// Described is a description of a leaf that has arrived.
	Described struct {
		Peer peer.ID
		frame.Pieces
	}
	// Patched is a patch for a leaf that has arrived.
	Patched struct {
		Peer peer.ID
		frame.Patch
	}
	// Surplus is a Part that continues no beginning, as when another peer has completed the leaf.
	Surplus struct {
		Peer    peer.ID
		Channel uint32
		Number  int
		Size    int // bytes
	}
	// Sent ends a Send. A failed Send ends the protocol with the peer instead, since neither side then knows which frames
	// the other has received.
	Sent struct{ Peer peer.ID }
	// Served ends a ServeNodes, Serve or ServeSlice. Missing are leaves that the store turned out not to have.
	Served struct {
		Peer    peer.ID
		Seq     uint64
		Size    int // bytes of blocks written
		Packed  int // the bytes that they took if they were compressed, or 0
		Missing []int
		Skipped []int // leaves that were cancelled during the write
		Failed  bool
	}
)

// Events of the store.
type (
	// Checked answers a Check: the store has the block.
	Checked struct {
		Peer    peer.ID
		Channel uint32
	}
	// Loaded ends a Load. If Err is due to a missing node, Missing is the first such node.
	Loaded struct {
		Key     skeleton.Key
		Index   Index
		Err     error
		Missing cid.Cid
		Begun   bool // the store has the first leaf, though it lacks a node
	}
)

func (e PathDepth) apply(m *Machine) { machine.From(m.peers[e.Peer], e, m.setPathDepth) }
func (e Frames) apply(m *Machine)    { machine.From(m.peers[e.Peer], e, m.frames) }
func (e Receiving) apply(m *Machine) { machine.From(m.peers[e.Peer], e, m.receiving) }
func (e Walked) apply(m *Machine)    { machine.From(m.peers[e.Peer], e, m.walked) }
func (e Indexed) apply(m *Machine)   { machine.From(m.peers[e.Peer], e, m.indexed) }
func (e Surplus) apply(m *Machine)   { machine.From(m.peers[e.Peer], e, m.surplus) }
func (e Described) apply(m *Machine) { machine.From(m.peers[e.Peer], e, m.described) }
func (e Patched) apply(m *Machine)   { machine.From(m.peers[e.Peer], e, m.patched) }
func (e Slice) apply(m *Machine)     { machine.From(m.peers[e.Peer], e, m.slice) }
func (e Sent) apply(m *Machine)      { machine.From(m.peers[e.Peer], e, m.sent) }
func (e Served) apply(m *Machine)    { machine.From(m.peers[e.Peer], e, m.served) }
func (e Checked) apply(m *Machine)   { machine.From(m.peers[e.Peer], e, m.inviteReopen) }
func (e Loaded) apply(m *Machine)    { m.loaded(e) }

func (e Leaf) apply(m *Machine) {
	m.o.Downloads.EndBeginning(e.Peer, e.Channel, e.Number)
	machine.From(m.peers[e.Peer], e, m.leaf)
}

func (e Corrupt) apply(m *Machine) {
	m.o.Downloads.EndBeginning(e.Peer, e.Channel, e.Number)
	machine.From(m.peers[e.Peer], e, m.corrupt)
}

// Actions.
type (
	// Send writes frames to the control stream of a peer. Sent follows; until then the
	// machine begins no other Send to the peer.
	Send struct {
		Peer   peer.ID
		Frames []frame.Frame
	}
	// Load walks a DAG in the store, or if its leaves are known asks for their sizes.
	// Loaded follows.
	Load struct {
		Key    skeleton.Key
		Leaves []cid.Cid
		Nodes  int
	}
	// Check asks the store for the block over which a peer's channel was refused. Checked follows
	// only if it is there.
	Check struct {
		Peer    peer.ID
		Channel uint32
		Cid     cid.Cid
	}
	// ServeNodes writes the nodes of a DAG from the given one on, and an Index. Served
	// follows.
	ServeNodes struct {
		Peer    peer.ID
		Seq     uint64
		Channel uint32
		Key     skeleton.Key
		From    int
		Pushed  int
	}
	// Serve writes leaves to a peer. Served follows.
	Serve struct {
		Peer    peer.ID
		Seq     uint64
		Channel uint32
		Numbers []int
		Offsets []int // the first byte to send of each
		Cids    []cid.Cid
		// Questions has for each leaf a frame.Describe or frame.Fill, which takes the place of its offset, or nil.
		Questions []any
	}
	// ServeSlice writes a slice to a peer. If it lacks its Data and State, the store has the leaf. Served follows.
	ServeSlice struct {
		Peer  peer.ID
		Seq   uint64
		Cid   cid.Cid
		Slice frame.Slice
		End   int // of the slice
	}
)

package swarm

import (
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/midstate"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/partial"
	"github.com/p2pnode/p2pnode/internal/exchange/tail"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// Event is something that happened to the machine. See Machine.Step.
type Event interface{ apply(*Machine) }

// Sized is a block that the store has.
type Sized struct {
	Cid  cid.Cid
	Size int // bytes
}

// Index lists a DAG's blocks, and which of its leaves the store has.
type Index struct {
	Leaves []cid.Cid
	Sizes  []int // bytes of each leaf; -1 if it is missing
	Nodes  int
	Inner  []cid.Cid // the nodes; nil if the Load named the leaves
}

// Order selects which leaves are fetched, and which first.
type Order uint8

// The orders.
const (
	// Rarest fetches all leaves, starting with those that few peers have.
	Rarest Order = iota
	// Forward fetches all leaves for a reader that goes from start to end: those named in a Hurry first, and others
	// at most aheadSize ahead of the last of these.
	Forward
	// Parts fetches only the leaves named in a Hurry.
	Parts
)

// Events of the network.
type (
	// PeerUp means that a peer is connected and speaks the protocol. It may be repeated when Near, Preferred or Conns
	// has changed, or the round trip time is known.
	PeerUp struct {
		Peer  peer.ID
		RTT   time.Duration // 0 if unknown
		Near  bool          // exempt from the bandwidth limits
		Conns int           // connections to it
		// Preferred means that it is asked about a DAG before other peers.
		Preferred bool
		// Bitswap means that it speaks only bitswap, and the driver translates. It is asked
		// for leaves, but not for nodes, and swap serves it.
		Bitswap bool
	}
	// PathDepth says how many replies must be written at a time to fill the path to a peer, or 0 if that is unknown.
	PathDepth struct {
		Peer  peer.ID
		Depth int
	}
	// PathLossy means that the path to a peer loses packets without a queue. It is repeated each second.
	PathLossy struct{ Peer peer.ID }
	// PeerDown means that a peer is gone. The requests in both directions are void.
	PeerDown struct{ Peer peer.ID }
	// Provider means that a peer, which need not be connected, probably has a DAG: a search has found it, or it has
	// sent the root or a HAVE for it over bitswap.
	Provider struct {
		Peer peer.ID
		Root cid.Cid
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
	// Surplus is a Part that continues no beginning, as when another peer has completed the leaf.
	Surplus struct {
		Peer    peer.ID
		Channel uint32
		Number  int
		Size    int // bytes
	}
	// Sent ends a Send. A failed Send is reported as PeerDown instead, since neither side then knows which frames
	// the other has received.
	Sent struct{ Peer peer.ID }
	// Served ends a ServeNodes, Serve or ServeSlice. Missing are leaves that the store turned out not to have.
	Served struct {
		Peer    peer.ID
		Seq     uint64
		Size    int // bytes of blocks written
		Missing []int
		Skipped []int // leaves that were cancelled during the write
		Failed  bool
	}
)

// Events of the driver and its sessions.
type (
	// Fetch asks for leaves of a DAG, of which the store may have some.
	Fetch struct {
		ID    uint64
		Root  cid.Cid
		Stops []cid.Cid // see Key
		Order Order
		Eager bool               // with Parts, the first leaves may still follow the nodes
		May   func(peer.ID) bool // the peers to which it may name the DAG; nil permits all
		// Audience names those peers. Fetches of one audience share their unfinished leaves. "" equals no other.
		Audience string
		// Public means that the DAG is no secret, although May avoids some peers. The others still need a clearance.
		Public bool
	}
	// Restrict replaces the May, the Audience and the Public of a Fetch.
	Restrict struct {
		ID       uint64
		May      func(peer.ID) bool
		Audience string
		Public   bool
	}
	// Reconsider means that Options.MayServe or a May has new answers for these peers, or for any if
	// there are none.
	Reconsider struct{ Peers []peer.ID }
	// Checked answers a Check: the store has the block.
	Checked struct {
		Peer    peer.ID
		Channel uint32
	}
	// Leave ends a Fetch.
	Leave struct{ ID uint64 }
	// Hurry says that a reader waits for these blocks or, with Soon, is about to.
	Hurry struct {
		ID   uint64
		Cids []cid.Cid
		Soon bool
	}
	// Missing says that a block from a Lack could not be fetched by CID either. It is claimed again if
	// a peer may soon have it.
	Missing struct {
		ID  uint64
		Cid cid.Cid
	}
	// Held means that the store has these blocks from now on.
	Held struct{ Blocks []Sized }
	// Loaded ends a Load. If Err is due to a missing node, Missing is the first such node.
	Loaded struct {
		Key     Key
		Index   Index
		Err     error
		Missing cid.Cid
		Begun   bool // the store has the first leaf, though it lacks a node
	}
	// Joined ends a Join. Block is zero if the leaf has failed its hash after all.
	Joined struct {
		Key    Key
		Number int
		Block  block.Block
	}
	// Wake means that the time returned by Next has come.
	Wake struct{}
)

func (e PeerUp) apply(m *Machine)     { m.peerUp(e) }
func (e PeerDown) apply(m *Machine)   { m.peerDown(e.Peer) }
func (e PathLossy) apply(m *Machine)  { machine.From(m.peers[e.Peer], e, m.noteLoss) }
func (e PathDepth) apply(m *Machine)  { machine.From(m.peers[e.Peer], e, m.setPathDepth) }
func (e Provider) apply(m *Machine)   { m.provider(e) }
func (e Frames) apply(m *Machine)     { machine.From(m.peers[e.Peer], e, m.frames) }
func (e Receiving) apply(m *Machine)  { machine.From(m.peers[e.Peer], e, m.receiving) }
func (e Walked) apply(m *Machine)     { machine.From(m.peers[e.Peer], e, m.walked) }
func (e Indexed) apply(m *Machine)    { machine.From(m.peers[e.Peer], e, m.indexed) }
func (e Surplus) apply(m *Machine)    { machine.From(m.peers[e.Peer], e, m.surplus) }
func (e Slice) apply(m *Machine)      { machine.From(m.peers[e.Peer], e, m.slice) }
func (e Joined) apply(m *Machine)     { m.joined(e) }
func (e Sent) apply(m *Machine)       { machine.From(m.peers[e.Peer], e, m.sent) }
func (e Served) apply(m *Machine)     { machine.From(m.peers[e.Peer], e, m.served) }
func (e Fetch) apply(m *Machine)      { m.fetch(e) }
func (e Restrict) apply(m *Machine)   { m.restrict(e) }
func (e Reconsider) apply(m *Machine) { m.reconsider(e) }
func (e Checked) apply(m *Machine)    { machine.From(m.peers[e.Peer], e, m.inviteReopen) }
func (e Leave) apply(m *Machine)      { m.leave(e.ID) }
func (e Hurry) apply(m *Machine)      { m.hurry(e) }
func (e Missing) apply(m *Machine)    { m.missing(e) }
func (e Held) apply(m *Machine)       { m.held(e.Blocks) }
func (e Loaded) apply(m *Machine)     { m.loaded(e) }
func (Wake) apply(*Machine)           {}

func (e Leaf) apply(m *Machine) {
	m.parts.Release(e.Peer, e.Channel, e.Number)
	machine.From(m.peers[e.Peer], e, m.leaf)
}

func (e Corrupt) apply(m *Machine) {
	m.parts.Release(e.Peer, e.Channel, e.Number)
	machine.From(m.peers[e.Peer], e, m.corrupt)
}

// Action is something that the machine wants done. Actions of one Step are to be begun in
// order; none of them waits for another.
type Action interface{ action() }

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
		Key    Key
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
		Key     Key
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
	}
	// ServeSlice writes a slice to a peer. If it lacks its Data and State, the store has the leaf. Served follows.
	ServeSlice struct {
		Peer  peer.ID
		Seq   uint64
		Cid   cid.Cid
		Slice frame.Slice
		End   int // of the slice
	}
	// Join makes a block of a leaf whose slices are all verified. Joined follows.
	Join struct {
		Key    Key
		Number int
		Cid    cid.Cid
		Data   []byte
		States []midstate.State // which later slices of the leaf need
	}
	// Settled says that Claim's answers for these fetches are decided, or have changed.
	Settled struct{ IDs []uint64 }
	// Lack says that no peer of the machine has these blocks of a fetch, in the order of their
	// numbers. They are not claimed any more.
	Lack struct {
		IDs   []uint64
		Cids  []cid.Cid
		First cid.Cid // the one of them that a reader needs first; may be undefined
	}
	// Deliver hands over a leaf for the fetches with these IDs.
	Deliver struct {
		IDs   []uint64
		Block block.Block
		From  peer.ID
		Mixed bool // From has sent only its end
	}
	// Report reports a peer's misbehaviour.
	Report struct {
		Peer  peer.ID
		Fault fault.Kind
	}
	// Ban disconnects a peer and refuses it for a time.
	Ban struct {
		Peer peer.ID
		For  time.Duration
	}
)

func (Send) action()       {}
func (Load) action()       {}
func (Check) action()      {}
func (ServeNodes) action() {}
func (Serve) action()      {}
func (ServeSlice) action() {}
func (Join) action()       {}
func (Settled) action()    {}
func (Lack) action()       {}
func (Deliver) action()    {}
func (Report) action()     {}
func (Ban) action()        {}

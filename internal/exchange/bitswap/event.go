package bitswap

import (
	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
)

// Event is something that happened to the machine. See Machine.Handle.
type Event interface{ apply(*Machine) }

// Entry is a line of a wantlist, ours or a peer's.
type Entry struct {
	Cid          cid.Cid
	Priority     int32
	Cancel       bool
	Have         bool // WANT_HAVE instead of WANT_BLOCK
	SendDontHave bool // asks for a DONT_HAVE if the block is missing
}

// Caps describes a peer's version and dialect of bitswap.
type Caps struct {
	// BlocksOnly means that only blocks can be asked for: no HAVE, no DONT_HAVE
	// (bitswap before 1.2.0).
	BlocksOnly bool
	// AsksOnce means that the peer's WANT_BLOCK stands after a DONT_HAVE, and is not repeated
	// after a HAVE. That holds for boxo and Helia; p2pnode asks again.
	AsksOnce bool
}

// Events of the network.
type (
	// ConnDown means that one connection to a peer has ended. The wants that last came on it
	// are void: another connection may belong to the peer's next process.
	ConnDown struct {
		Peer peer.ID
		Conn string
	}
	// Received is the content of one message.
	Received struct {
		Peer             peer.ID
		Blocks           []block.Block
		JunkSize         int // bytes of payload that were dropped unread
		Haves, DontHaves []cid.Cid
		Full             bool // Entries replace all earlier ones
		Entries          []Entry
		Conn             string // names the connection, for ConnDown
	}
	// Receiving means that Size more bytes of a message that is not complete
	// came in.
	Receiving struct {
		Peer peer.ID
		Size int // bytes
		Left int // bytes of the message that are still to come; 0 if unknown
	}
	// Sent ends a Send. Broken means that earlier ones, which seemed to be sent, may
	// not have arrived.
	Sent struct {
		Peer           peer.ID
		Failed, Broken bool
	}
	// Served ends a Serve. Missing are blocks that the store turned out not to have.
	Served struct {
		Peer    peer.ID
		Seq     uint64
		Size    int // bytes of blocks written
		Missing []cid.Cid
		Failed  bool
	}
)

// Events of the driver.
type (
	// Ask asks whether a peer has a block, without fetching it. Answer follows, unless the peer is silent. EndAsk must
	// follow in any case.
	Ask struct {
		Peer peer.ID
		Cid  cid.Cid
	}
	// EndAsk withdraws an Ask.
	EndAsk Ask
	// Resend means that the peer may have lost our wantlist.
	Resend struct{ Peer peer.ID }
	// Looked ends a Look.
	Looked struct {
		Peer   peer.ID
		Blocks []machine.Sized
	}
)

func (e ConnDown) apply(m *Machine)  { machine.From(m.peers[e.Peer], e, m.connDown) }
func (e Received) apply(m *Machine)  { machine.From(m.peers[e.Peer], e, m.received) }
func (e Receiving) apply(m *Machine) { machine.From(m.peers[e.Peer], e, m.receiving) }
func (e Sent) apply(m *Machine)      { machine.From(m.peers[e.Peer], e, m.sent) }
func (e Served) apply(m *Machine)    { machine.From(m.peers[e.Peer], e, m.served) }
func (e Ask) apply(m *Machine)       { machine.From(m.peers[e.Peer], e, m.beginAsk) }
func (e EndAsk) apply(m *Machine)    { machine.From(m.peers[e.Peer], e, m.endAsk) }
func (e Resend) apply(m *Machine)    { machine.From(m.peers[e.Peer], e, m.resendNow) }
func (e Looked) apply(m *Machine)    { m.looked(e) }

// Actions.
type (
	// Send writes wants and presences to a peer. Sent follows; until then the
	// machine begins no other Send to the peer.
	Send struct {
		Peer             peer.ID
		Full             bool
		Entries          []Entry
		Haves, DontHaves []cid.Cid
	}
	// Look asks the store for the sizes of blocks. Looked follows; until then
	// the machine begins no other Look for the peer.
	Look struct {
		Peer peer.ID
		Cids []cid.Cid
	}
	// Recheck asks the store for blocks that were withheld from a peer. Those that it has are then reported as held.
	Recheck struct{ Cids []cid.Cid }
	// Serve reads blocks from the store and writes them to a peer. Served
	// follows; the peer's pipeline depth bounds how many are under way.
	Serve struct {
		Peer    peer.ID
		Seq     uint64
		Cids    []cid.Cid
		Pending int // bytes that stay queued for the peer
	}
	// Answer answers an Ask.
	Answer struct {
		Peer peer.ID
		Cid  cid.Cid
		Has  bool
	}
)

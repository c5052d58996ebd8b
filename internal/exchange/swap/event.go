package swap

import (
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// Event is something that happened to the machine. See Machine.Step.
type Event interface{ apply(*Machine) }

// Entry is a line of a wantlist, ours or a peer's.
type Entry struct {
	Cid          cid.Cid
	Priority     int32
	Cancel       bool
	Have         bool // WANT_HAVE instead of WANT_BLOCK
	SendDontHave bool // asks for a DONT_HAVE if the block is missing
}

// Sized is a block's CID and size. Size is -1 if the store lacks the block.
type Sized struct {
	Cid  cid.Cid
	Size int // bytes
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
	// PeerUp means that a peer is connected and speaks bitswap. It may be repeated when Near, Preferred or
	// Caps.AsksOnce has changed.
	PeerUp struct {
		Peer  peer.ID
		Caps  Caps
		RTT   time.Duration // 0 if unknown
		Score float64       // the peer score; below 0 is bad
		Near  bool          // exempt from the bandwidth limits
		// Preferred means that a search asks it before other peers.
		Preferred bool
	}
	// PathLossy means that the path to a peer loses packets without a queue. It is repeated each second.
	PathLossy struct{ Peer peer.ID }
	// PeerDown means that a peer is gone. The wants in both directions are void.
	PeerDown struct{ Peer peer.ID }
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

// Events of the driver and its sessions.
type (
	// Begin opens a session and names its root. A peer that has the root probably has the rest, which often has no
	// provider records. A session that begins with a Want takes its first block as the root.
	Begin struct {
		Session uint64
		Root    cid.Cid
	}
	// Want asks for blocks on behalf of a session, which it opens if necessary. Repeating a want moves
	// it before the others.
	Want struct {
		Session uint64
		Cids    []cid.Cid
	}
	// Tell adds the driver's own entries to the next Send to a peer, and accepts the blocks that they
	// ask for. Of several entries for one block the last counts. A Full Send omits them, so the driver
	// must add those that still apply.
	Tell struct {
		Peer    peer.ID
		Entries []Entry
		Haves   []cid.Cid
		Full    bool // the next Send is to be Full
	}
	// Restrict limits the peers to which a session, which it opens if need be, names its blocks.
	Restrict struct {
		Session uint64
		May     func(peer.ID) bool // nil permits all
		Public  bool               // its CIDs are no secret, although it avoids some peers
	}
	// Reconsider means that Options.MayServe or a Restrict has new answers for these peers, or for
	// any if there are none.
	Reconsider struct{ Peers []peer.ID }
	// Drop withdraws a Want.
	Drop struct {
		Session uint64
		Cids    []cid.Cid
	}
	// CloseSession drops all wants of the session and forgets its peers.
	CloseSession struct{ Session uint64 }
	// Held means that the store has these blocks from now on.
	Held struct{ Blocks []Sized }
	// Looked ends a Look.
	Looked struct {
		Peer   peer.ID
		Blocks []Sized
	}
	// Provider is a result of a Find.
	Provider struct {
		Cid  cid.Cid
		Peer peer.ID
	}
	// Found ends a Find.
	Found struct {
		Cid cid.Cid
		Err error // nil if the search ran to its end
	}
	// DialFailed ends a Dial that failed; PeerUp ends one that succeeded.
	DialFailed struct {
		Peer peer.ID
		Err  error
	}
	// Wake means that the time returned by Next has come.
	Wake struct{}
)

func (e PeerUp) apply(m *Machine)       { m.peerUp(e) }
func (e PeerDown) apply(m *Machine)     { m.peerDown(e.Peer) }
func (e PathLossy) apply(m *Machine)    { machine.From(m.peers[e.Peer], e, m.noteLoss) }
func (e ConnDown) apply(m *Machine)     { machine.From(m.peers[e.Peer], e, m.connDown) }
func (e Received) apply(m *Machine)     { machine.From(m.peers[e.Peer], e, m.received) }
func (e Receiving) apply(m *Machine)    { machine.From(m.peers[e.Peer], e, m.receiving) }
func (e Sent) apply(m *Machine)         { machine.From(m.peers[e.Peer], e, m.sent) }
func (e Served) apply(m *Machine)       { machine.From(m.peers[e.Peer], e, m.served) }
func (e Begin) apply(m *Machine)        { m.session(e.Session).root = e.Root }
func (e Want) apply(m *Machine)         { m.want(e) }
func (e Tell) apply(m *Machine)         { machine.From(m.peers[e.Peer], e, m.tell) }
func (e Restrict) apply(m *Machine)     { m.restrict(e) }
func (e Reconsider) apply(m *Machine)   { m.reconsider(e) }
func (e Drop) apply(m *Machine)         { m.drop(e) }
func (e CloseSession) apply(m *Machine) { m.closeSession(e.Session) }
func (e Held) apply(m *Machine)         { m.held(e.Blocks) }
func (e Looked) apply(m *Machine)       { m.looked(e) }
func (e Provider) apply(m *Machine)     { m.provider(e) }
func (e Found) apply(m *Machine)        { m.found(e) }
func (e DialFailed) apply(m *Machine)   { m.dialFailed(e) }
func (Wake) apply(*Machine)             {}

// Action is something that the machine wants done. Actions of one Step are to
// be begun in order; none of them waits for another.
type Action interface{ action() }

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
	// Recheck asks the store for blocks that were withheld from a peer. Held follows for those it has.
	Recheck struct{ Cids []cid.Cid }
	// Serve reads blocks from the store and writes them to a peer. Served
	// follows; the peer's pipeline depth bounds how many are under way.
	Serve struct {
		Peer    peer.ID
		Seq     uint64
		Cids    []cid.Cid
		Pending int // bytes that stay queued for the peer
	}
	// Deliver hands over a block that sessions want.
	Deliver struct {
		Block block.Block
		From  peer.ID
	}
	// Fail gives up a want.
	Fail struct {
		Cid    cid.Cid
		Reason Reason
	}
	// Find searches for providers of a block, on behalf of sessions: Provider for each, then Found.
	Find struct {
		Cid      cid.Cid
		Sessions []uint64
	}
	// StopFind ends a Find early; Found still follows.
	StopFind struct{ Cid cid.Cid }
	// Dial connects to a peer: PeerUp or DialFailed follows.
	Dial struct{ Peer peer.ID }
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

func (Send) action()     {}
func (Look) action()     {}
func (Recheck) action()  {}
func (Serve) action()    {}
func (Deliver) action()  {}
func (Fail) action()     {}
func (Find) action()     {}
func (StopFind) action() {}
func (Dial) action()     {}
func (Report) action()   {}
func (Ban) action()      {}

// Phase is how far a want had come when it was given up.
type Phase string

// The phases.
const (
	// PhaseNoPeers means that no peer was connected and no search was possible.
	PhaseNoPeers Phase = "no peers"
	// PhaseNoProviders means that no peer had it and the search named none.
	PhaseNoProviders Phase = "no providers"
	// PhaseUndialable means that the search named providers that could not be reached.
	PhaseUndialable Phase = "providers undialable"
	// PhaseRefused means that providers were reached, and answered DONT_HAVE.
	PhaseRefused Phase = "providers do not have it"
	// PhaseStalled means that a peer that should have it kept silent.
	PhaseStalled Phase = "stalled"
)

// Reason says why a want was given up.
type Reason struct {
	Phase      Phase
	Providers  int   // peers that the search named
	Undialable int   // of these, peers that could not be connected to
	DialErr    error // of the last of these
	Asked      int   // peers that were asked
}

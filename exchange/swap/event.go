package swap

import (
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange/internal/machine"
)

// Event is something that happened to the machine. See Machine.Step.
type Event interface{ apply(*Machine) }

// Entry is a line of a wantlist, ours or a peer's.
type Entry struct {
	Cid          cid.Cid
	Priority     int32
	Cancel       bool
	Have         bool // asks whether the block is there, not for the block
	SendDontHave bool // wants to hear that the block is not there
}

// Sized is a block that a store has, or with Size -1 one that it has not.
type Sized struct {
	Cid  cid.Cid
	Size int // bytes
}

// Caps says what the wire to a peer can carry, and how the peer asks.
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
	// PeerUp means that a peer can be talked to. It may be said again when Near or
	// Caps.AsksOnce has changed.
	PeerUp struct {
		Peer  peer.ID
		Caps  Caps
		RTT   time.Duration // 0 if unknown
		Score float64       // what others think of the peer; below 0 is bad
		Near  bool          // what is exchanged with it is not limited
	}
	// PeerDown means that it no longer can. All it owes and is owed is void.
	PeerDown struct{ Peer peer.ID }
	// ConnDown means that one connection to a peer has ended. The wants that last came on it
	// are void: another connection may belong to the peer's next process.
	ConnDown struct {
		Peer peer.ID
		Conn string
	}
	// Received is what one message said.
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
	// Served ends a Serve. Missing are blocks that turned out not to be there.
	Served struct {
		Peer    peer.ID
		Seq     uint64
		Size    int // bytes of blocks written
		Missing []cid.Cid
		Failed  bool
	}
)

// Events of whoever uses the machine.
type (
	// Begin opens a session and says what it is about: who has the root probably has
	// the rest, of which often nothing else is provided. Of a session that begins with
	// a Want, that is the first block that it asks for.
	Begin struct {
		Session uint64
		Root    cid.Cid
	}
	// Want asks for blocks on behalf of a session, which it opens if need be. To ask
	// once more for a block says that it is needed before the others.
	Want struct {
		Session uint64
		Cids    []cid.Cid
	}
	// Tell puts what somebody else has to say to a peer into the next Send to it, and the
	// peer may send the blocks that it is so asked for. Of several entries about a block the
	// last holds. A Send that is Full has none of them: whoever told them adds those that
	// still hold.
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
	// DialFailed ends a Dial in vain; PeerUp ends it well.
	DialFailed struct {
		Peer peer.ID
		Err  error
	}
	// Wake means that the time that Next told has come.
	Wake struct{}
)

func (e PeerUp) apply(m *Machine)       { m.peerUp(e) }
func (e PeerDown) apply(m *Machine)     { m.peerDown(e.Peer) }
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
	// Report tells of misbehaviour.
	Report struct {
		Peer  peer.ID
		Fault Fault
	}
	// Ban disconnects a peer and keeps it away.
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

// Fault is a way for a peer to misbehave.
type Fault string

// The faults.
const (
	// FaultJunk is bytes that nobody asked for; a corrupt block is such.
	FaultJunk Fault = "junk"
	// FaultPromise is a HAVE that was not kept.
	FaultPromise Fault = "broken promise"
	// FaultStall is silence while the peer owed blocks.
	FaultStall Fault = "stall"
	// FaultFlood is more requests than a peer may have.
	FaultFlood Fault = "flood"
)

// Phase is how far a want had come when it was given up.
type Phase string

// The phases.
const (
	// PhaseNoPeers means that nobody was connected and nobody could be searched for.
	PhaseNoPeers Phase = "no peers"
	// PhaseNoProviders means that no peer had it and the search named none.
	PhaseNoProviders Phase = "no providers"
	// PhaseUndialable means that the search named providers that could not be reached.
	PhaseUndialable Phase = "providers undialable"
	// PhaseRefused means that providers were reached, and said that they have it not.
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

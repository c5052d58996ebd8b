package fetch

import (
	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/midstate"
	"github.com/p2pnode/p2pnode/internal/exchange/delta"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
)

// Event is something that a session or the driver tells the scheduler. The first event of a session opens it.
type Event interface{ apply(*Scheduler) }

// Order selects which leaves of a DAG are fetched, and which first.
type Order uint8

// The orders.
const (
	// Rarest fetches all leaves, starting with those that few peers have.
	Rarest Order = iota
	// Forward fetches for a reader that goes from start to end: the awaited leaves first, and others at most aheadSize
	// ahead of the last of these.
	Forward
	// OnDemand fetches only the leaves that are named in a Want.
	OnDemand
)

// Events of sessions.
type (
	// Want asks for blocks. Each ends in a Deliver or a Fail. Repeating a want moves it before the others.
	Want struct {
		Session uint64
		Cids    []cid.Cid
		Awaited bool // a reader waits for them now, and not just soon
	}
	// Drop withdraws a Want.
	Drop struct {
		Session uint64
		Cids    []cid.Cid
	}
	// DAG asks for the leaves of a DAG, of which the store may have some. A repetition can only change OnDemand to Rarest.
	DAG struct {
		Session uint64
		Root    cid.Cid
		Stops   []cid.Cid // see skeleton.Key
		Order   Order
		Eager   bool // with OnDemand, the first leaves may still follow the nodes
	}
	// Restrict limits the peers to which a session names its blocks.
	Restrict struct {
		Session uint64
		May     func(peer.ID) bool // nil permits all
		// Audience names those peers. Sessions of one audience share their unfinished leaves. "" equals no other.
		Audience string
		// Public means that the CIDs are no secret, although May avoids some peers. The others still need a clearance.
		Public bool
	}
	// SearchBy makes a session's lookups reveal only Root, whichever block is missing.
	SearchBy struct {
		Session uint64
		Root    cid.Cid
	}
	// Reuse lets a session's DAG take parts of its leaves from an older version, in place of any earlier one.
	Reuse struct {
		Session uint64
		Older   Older
	}
	// Close ends a session with all its wants.
	Close struct{ Session uint64 }
)

// Events of the driver.
type (
	// Denied means that a DAG has a block that must not be stored. Its sessions go on by CID.
	Denied struct{ Key skeleton.Key }
	// Provider is a peer that a Find has found.
	Provider struct {
		Cid  cid.Cid
		Peer peer.ID
	}
	// Found ends a Find.
	Found struct {
		Cid cid.Cid
		Err error // nil if the lookup ran to its end
	}
	// DialFailed ends a Dial, unless the peer has become a source.
	DialFailed struct {
		Peer peer.ID
		Err  error
	}
	// Matched ends a Match. Recipe is zero if the description was wrong.
	Matched struct {
		Job
		Recipe delta.Recipe
	}
	// Built ends a Build. Block is zero if the leaf has failed its hash.
	Built struct {
		Job
		Block    block.Block
		Withheld bool // it has private bytes, so no other download may get it
	}
	// Joined ends a Join. Block is zero if the leaf has failed its hash after all.
	Joined struct {
		Key    skeleton.Key
		Number int
		Block  block.Block
	}
)

func (e Want) apply(s *Scheduler)       { s.want(e) }
func (e Drop) apply(s *Scheduler)       { s.drop(e) }
func (e DAG) apply(s *Scheduler)        { s.fetchDAG(e) }
func (e Restrict) apply(s *Scheduler)   { s.restrict(e) }
func (e SearchBy) apply(s *Scheduler)   { s.searchBy(e) }
func (e Reuse) apply(s *Scheduler)      { s.reuse(e) }
func (e Matched) apply(s *Scheduler)    { s.matched(e) }
func (e Built) apply(s *Scheduler)      { s.built(e) }
func (e Close) apply(s *Scheduler)      { s.closeSession(e.Session) }
func (e Denied) apply(s *Scheduler)     { s.denied(e.Key) }
func (e Provider) apply(s *Scheduler)   { s.provider(e) }
func (e Found) apply(s *Scheduler)      { s.found(e) }
func (e DialFailed) apply(s *Scheduler) { s.dialFailed(e) }
func (e Joined) apply(s *Scheduler)     { s.joined(e) }

// Actions.
type (
	// Deliver hands over a verified block, and ends its want.
	Deliver struct {
		Block    block.Block
		From     peer.ID  // empty if the source is no peer
		Mixed    bool     // other peers have sent parts of it
		Withheld bool     // only Sessions may get it
		Sessions []uint64 // that fetch it as a leaf of their DAG, whether they wait for it or not
	}
	// Fail gives up a want.
	Fail struct {
		Cid    cid.Cid
		Reason Reason
	}
	// Find looks up the providers of a block: Provider for each, and then Found.
	Find struct {
		Cid    cid.Cid
		Key    cid.Cid // to reveal in its place; undefined if nothing may be revealed
		Public bool    // public routers may be asked too
	}
	// StopFind ends a Find early. Found still follows.
	StopFind struct{ Cid cid.Cid }
	// Dial connects to a provider.
	Dial struct{ Peer peer.ID }
	// Probe says that a peer's answer is awaited in vain, so that Path.Alive should be kept current.
	Probe struct{ Peer peer.ID }
	// Match looks a description up in an older version. Matched follows.
	Match struct {
		Job
		Older       Older
		Recipe      delta.Recipe
		Description delta.Description
	}
	// Build makes a block of older bytes and a patch. Built follows.
	Build struct {
		Job
		Older  Older
		Cid    cid.Cid
		Recipe delta.Recipe
		Patch  []byte // nil if the recipe lacks nothing
	}
	// Join makes a block of a leaf whose slices are all verified. Joined follows.
	Join struct {
		Key    skeleton.Key
		Number int
		Cid    cid.Cid
		Data   []byte
		States []midstate.State // which later slices of the leaf need
	}
)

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
	DialErr    error // of the first of these, or else of the last
	Asked      int   // peers that were asked
}

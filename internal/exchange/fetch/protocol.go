package fetch

import (
	"time"

	"github.com/ipfs/go-cid"
)

// This file is the contract between the scheduler and a protocol.
//
// A protocol adds a source by Scheduler.AddSource, with the carriers of its requests. It reports answers to the Source
// (answers.go), or for a channel to its Supplier (channel_answers.go). A report only records a fact, and the
// decisions follow at the end of the step. The methods of the interfaces below may be called during a report. They
// must not report anything themselves, except for Catalog.Begin.

// Traits describes a source.
type Traits struct {
	// Blocks carries requests by CID, and DAGs opens channels. Either may be nil. If one is replaced, its requests are void.
	// A source without DAGs is asked only for the leaves that no channel offers.
	Blocks Wantlist
	DAGs   Opener

	// Swarm means that its channels bring the nodes of a DAG and parts of leaves, and answer each cancel. Otherwise a
	// channel only tells which leaves the source has.
	Swarm bool
	// Rejoins means that it is about to have such channels again.
	Rejoins bool
	// Inquiries means that it can be asked whether it has a block, without sending it. Otherwise a download that has
	// other suppliers learns of it only by a block that those lack.
	Inquiries bool
	// Server means that it is a stranger's server, whose blocks show no progress until they are whole. It is asked only
	// by the downloads that a lookup has named it to (Source.Provides), only while no peer delivers, and for no block
	// that another server owes. Its Wantlist must end slow requests by Source.Failed.
	Server bool
	// Patience is the least time for which it may be silent while it owes an answer.
	Patience time.Duration

	Conns     int     // over which it may spread its answers
	Near      bool    // exempt from the download limit
	Preferred bool    // asked about new content before others
	Score     float64 // below 0, it is asked last
}

// A Carrier takes requests to a source. Each request ends by a report, by a Cancel that returns true, with its carrier, or as lost.
type Carrier interface {
	// Limits returns how many requests may be open at the source, and of how many bytes. A few fit any size.
	Limits() (requests, size int)
	// Request asks for a block.
	Request(*Request)
	// Cancel withdraws a request, and reports whether that has ended it. If not, the source's answer will.
	Cancel(*Request) (ended bool)
}

// A Wantlist is a Carrier for blocks that are named by their CIDs.
type Wantlist interface {
	Carrier
	// Inquire asks whether the source has a block.
	Inquire(cid.Cid)
	// Forget ends all interest in a block that was inquired about or requested, also by a request that counts as lost.
	Forget(cid.Cid)
	// Conceal says that the source has lost a permission. The withdrawals that it has not been sent yet must not name
	// their blocks.
	Conceal()
}

// An Opener asks its source about whole DAGs. Outside the swarm protocol a channel is opened only once the leaves are
// known, and is open at once. It announces leaves by Supplier.Has, and may answer by Source.Deliver and Source.Lacks.
type Opener interface {
	Open(*Supplier, Opening) Channel
}

// Opening says what a new channel is to bring at once.
type Opening struct {
	Nodes  bool // the DAG's nodes
	Credit int  // bytes of leaves that may follow them unrequested
}

// A Channel is a Carrier for the leaves of one DAG, on which the source announces the leaves that it has.
type Channel interface {
	Carrier
	// Close ends the channel and its requests.
	Close()
}

// A DeltaChannel is a Channel that may take requests for descriptions and patches. It reports their answers by
// Supplier.Described and Supplier.Patched.
type DeltaChannel interface {
	CarriesDeltas() bool
}

// A Catalog knows which leaves a DAG has, and which of them are stored. It tells a download by Download.Know.
type Catalog interface {
	// Begin introduces the download of a DAG, and End is called before its channels close.
	Begin(*Download)
	End(*Download)
	// Reload says that no peer is sending the nodes. They may have reached the store in another way.
	Reload(*Download)
	// Reconsider says that Download.Permits has new answers.
	Reconsider(*Download)
	// DropTail says that Download.Tail has become empty for a leaf.
	DropTail(d *Download, leaf int)
}

// Path describes the way from a peer. The peer can fake all of it, so it spares the peer a second request, and keeps no
// block from being asked of another.
type Path struct {
	Delay   time.Duration // that its round trip and queues may add to an answer
	Alive   bool          // the peer has shown life in the last seconds, as by answering a Probe
	Flowing bool          // bytes have just arrived, perhaps only below the streams
	Busy    bool          // a slow message occupies the path, or just did
}

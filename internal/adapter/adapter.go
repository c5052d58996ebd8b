// Package adapter gives this module's adapters (the control API, Kubo's RPC and import, the routing API) the calls of
// a node that are no part of its public API:
//
//	pin, err := adapter.Of(n).FindPin(ctx, root)
//
// The calls are the methods of node's type adapterAPI; `go doc -u ./node adapterAPI` lists them. A type parameter
// carries that type, so they can use node's types although node imports this package. An exchange's session
// gives the node its unexported calls in the same way.
//
// Invariant: no other module can reach the calls, since it can neither import Of nor name the method of a Handle.
package adapter

import (
	"errors"

	"github.com/ipfs/go-cid"
)

// Handle holds the internal API of the type that embeds it, and adds no exported method to that type.
type Handle[API any] struct{ api API }

// NewHandle returns the handle from which Of takes api.
func NewHandle[API any](api API) Handle[API] { return Handle[API]{api} }

func (h Handle[API]) internalAPI() API { return h.api }

// Of returns the internal API of a node or a session. That of a public view has the view's access rule.
func Of[API any](node interface{ internalAPI() API }) API { return node.internalAPI() }

// ErrMFSChanged means that the root of MFS is no longer the one that SetMFSRoot was to replace.
var ErrMFSChanged = errors.New("the root of MFS has changed")

// MFSRoot is the state of MFS, the mutable folder of Kubo's files API. Its stored blocks are kept like those of a pin,
// but private ones stay private. The zero MFSRoot is an empty folder.
type MFSRoot struct {
	Cid cid.Cid
	// Complete declares that every block below Cid is stored. Verify and backups then report a missing one, and GC
	// refuses to run while an inner block is lost.
	Complete bool
	// Restored lists the folders that Restore found while MFS was not empty. They are kept too.
	Restored []cid.Cid
}

// PinChoice says who has chosen the blocks of a pin, and so which private ones it may take.
type PinChoice int

// The choices.
const (
	// ChosenByOwner is the default. If the path begins at a private block, the pin is private.
	ChosenByOwner PinChoice = iota
	// ChosenByStranger takes no private block. It is for a path that a name has led to.
	ChosenByStranger
	// Unchecked publishes all of them. The owner has asked for that, or the pin's caller has supplied every block.
	Unchecked
)

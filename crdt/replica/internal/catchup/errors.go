package catchup

import (
	"errors"
	"slices"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// ErrFinal marks the error of a pull that is not worth repeating.
var ErrFinal = errors.New("a retry cannot help")

// IsFinal reports whether the error of a pull deserves that mark in any kind of document.
func IsFinal(err error) bool {
	final := []error{netswitch.ErrOffline, store.ErrDamaged, crdt.ErrInvalid, wire.ErrMalformed, wire.ErrLimit}
	return slices.ContainsFunc(final, func(e error) bool { return errors.Is(err, e) })
}

// IsRefusal reports whether a connected node has refused a stream, as it does once it has turned its sync off.
func IsRefusal(err error) bool { return errors.Is(err, network.ErrReset) || redial.Unsupported(err) }

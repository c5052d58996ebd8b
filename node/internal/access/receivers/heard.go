package receivers

import (
	"context"
	"errors"
	"slices"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

// A command that fetches or follows exits as soon as it learns of a withdrawal, and so often never answers the notice. Such
// a receiver has heard of it: the issuer has refused its proof, or it has itself hung up on the notice. It is not reported
// as untold, but is still owed the notice, since neither sign is an acknowledgement.

// heardMax is how many such signs are kept in memory. Strangers' proofs are among them, so all are dropped at the limit,
// after which a receiver may be reported needlessly.
const heardMax = 4096

type sign struct {
	peer  peer.ID
	proof string
}

// Refused notes that a peer's proof was answered as if its ticket were unknown. It does not block.
func (b *Book) Refused(p peer.ID, proof []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.heard) >= heardMax {
		clear(b.heard)
	}
	b.heard[sign{p, string(proof)}] = true
}

// hasHungUp reports whether the peer itself has ended a stream or its connection, as opposed to the line.
func hasHungUp(err error) bool {
	if e, ok := errors.AsType[*network.StreamError](err); ok {
		return e.Remote
	}
	e, ok := errors.AsType[*network.ConnError](err)
	return ok && e.Remote
}

// withoutHeard leaves out the receivers that have heard of their withdrawal, and stores that they have.
func (b *Book) withoutHeard(ctx context.Context, list []Receiver) []Receiver {
	var changed []Receiver
	b.mu.Lock()
	for i, r := range list {
		if !r.Heard && b.heard[sign{r.Peer, string(r.Proof)}] {
			list[i].Heard = true
			changed = append(changed, list[i])
		}
	}
	b.mu.Unlock()

	_ = b.write(ctx, changed) // else the next run reports them
	return slices.DeleteFunc(list, func(r Receiver) bool { return r.Heard })
}

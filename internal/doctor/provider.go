package doctor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/cause"
	"github.com/p2pnode/p2pnode/internal/ticket"
)

// answerTime is how long a peer gets to say whether it has a block.
const answerTime = 5 * time.Second

// Asker is what the checks need of an *exchange.Exchange.
type Asker interface {
	Ask(context.Context, peer.ID, cid.Cid) (has bool, err error)
}

// holding is what became of asking a peer for content.
type holding string

const (
	holds     holding = "has it"
	lacks     holding = "lacks it"
	mute      holding = "reached, and says nothing"
	withdrawn holding = "has withdrawn the ticket"
	unproven  holding = "does not prove the ticket"
	unreached holding = "not reached"
)

// holder is a peer that may have some content.
type holder struct {
	Finding
	state holding
	cause cause.Cause // of unreached
}

// askHolder connects to a peer that is said to have root, and asks it for the block c below that.
func (d *Doctor) askHolder(ctx context.Context, ai peer.AddrInfo, root, c cid.Cid) holder {
	h := holder{Finding: Finding{Name: "provider", State: OK, Peer: ai.ID.String()}}
	conn, err := d.meet(ctx, ai)
	if err != nil || d.limited(ai.ID) {
		h.state, h.cause = unreached, d.causeOf(ai.ID, err)
		h.State, h.Cause, h.Found = Warning, string(h.cause), fmt.Sprintf("%s %s", ai.ID, h.cause.Words())
		return h
	}
	h.Addr, h.Path, h.RTT = conn.RemoteMultiaddr().String(), string(d.Paths.Of(conn)), d.Host.Peerstore().LatencyEWMA(ai.ID)
	h.Found = fmt.Sprintf("%s is reached %s", ai.ID, d.way(conn))
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	switch err := d.Tickets.Introduce(ctx, ai.ID, root); {
	case errors.Is(err, ticket.ErrWithdrawn):
		h.state, h.State, h.Do = withdrawn, Problem, "ask who made it for a new one"
		h.Found += ", and has withdrawn the ticket"
		return h
	case err != nil:
		h.state, h.State = unproven, Warning
		h.Found += ", and does not prove the ticket, so it is not asked"
		return h
	}
	switch has, err := d.Exchange.Ask(ctx, ai.ID, c); {
	case err != nil:
		h.state, h.State = mute, Warning
		h.Found += ", and does not say whether it has it"
		h.Do = "try again: it may be busy; p2pnode doctor " + ai.ID.String() + " tells more of it"
	case !has:
		h.state, h.State = lacks, Warning
		h.Found += ", and does not have it"
		h.Do = "add it there once more; what a peer has removed is said to be there for up to two days"
	default:
		h.state = holds
		h.Found += ", and has it"
	}
	return h
}

// causeOf is why a dial to a peer has failed, as far as this node knows more of it than its error says.
func (d *Doctor) causeOf(p peer.ID, err error) cause.Cause {
	if d.Standing.Banned(p) {
		return cause.Banned
	}
	if d.limited(p) {
		return cause.Limited
	}
	own, _ := d.Host.Network().InterfaceListenAddresses() // without them less is known
	return cause.Of(err).From(own)
}

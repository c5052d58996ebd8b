package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/access/neighbours"
)

// answerTime is how long a peer gets to say whether it has a block.
const answerTime = 5 * time.Second

// Asker is the part of an *exchange.Exchange that the checks use.
type Asker interface {
	Ask(context.Context, peer.ID, cid.Cid) (has bool, err error)
}

// holding is the outcome of asking a peer for content.
type holding string

const (
	holds     holding = "has it"
	lacks     holding = "lacks it"
	mute      holding = "reached, and says nothing"
	withdrawn holding = "has withdrawn the ticket"
	paused    holding = "has paused the ticket"
	unproven  holding = "does not prove the ticket"
	unreached holding = "not reached"
)

// holder is a peer that may have some content.
type holder struct {
	Finding
	state holding
	cause dialerr.Cause // of unreached
}

// Remedies that a provider's finding shares with the verdict.
const (
	retryProvider = "retry in a minute, as the provider may be busy; p2pnode doctor PEER checks the connection to it"
	addAgain      = "ask the provider to add the content again with p2pnode add PATH"
	askToResume   = "ask the sender to resume it with p2pnode shares resume"
	checkShare    = "ask the sender to check that p2pnode shares ls lists the ticket, and that its node is online"
)

// fetchRemedy is the remedy for an unreachable provider.
func fetchRemedy(c dialerr.Cause) string { return cmp.Or(c.Remedy(), checkThere) }

// askHolder connects to a provider of root, and asks it for the block c below root.
func (d *Doctor) askHolder(ctx context.Context, ai peer.AddrInfo, root, c cid.Cid) (h holder) {
	if conn, err := d.meet(ctx, ai); err != nil || d.limited(ai.ID) {
		h.state, h.cause = unreached, d.causeOf(ai.ID, err)
		h.Finding = warning(fmt.Sprintf("%s %s", ai.ID, h.cause.Words()), fetchRemedy(h.cause))
		h.Cause = string(h.cause)
	} else {
		h.state = d.ask(ctx, ai.ID, root, c)
		h.Finding = h.state.finding(fmt.Sprintf("%s, connected %s,", ai.ID, d.describePath(conn)))
		h.Addr, h.Path, h.RTT = conn.RemoteMultiaddr().String(), string(d.Paths.Of(conn)), d.Host.Peerstore().LatencyEWMA(ai.ID)
	}
	h.Name, h.Peer = "provider", ai.ID.String()
	return h
}

// ask asks a connected peer for c, once it may learn of root.
func (d *Doctor) ask(ctx context.Context, p peer.ID, root, c cid.Cid) holding {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	switch err := d.Tickets.Introduce(ctx, p, root); {
	case errors.Is(err, ticket.ErrWithdrawn):
		return withdrawn
	case errors.Is(err, ticket.ErrPaused):
		return paused
	case errors.Is(err, neighbours.ErrUnnamed):
		return lacks
	case err != nil:
		return unproven
	}
	switch has, err := d.Exchange.Ask(ctx, p, c); {
	case err != nil:
		return mute
	case !has:
		return lacks
	}
	return holds
}

// finding rates the answer of a connected provider.
func (h holding) finding(provider string) Finding {
	switch h {
	case holds:
		return ok(provider + " has the content")
	case withdrawn:
		return problem(provider+" has withdrawn the ticket", newTicket)
	case paused:
		return warning(provider+" was restored from a backup, and has paused the ticket", askToResume)
	case unproven:
		return warning(provider+" failed the ticket proof, so it was not asked for the content", checkShare)
	case lacks:
		return warning(provider+" does not have the content; a provider record outlives it by up to 48 hours", addAgain)
	}
	return warning(provider+" does not answer block requests", retryProvider)
}

// causeOf classifies a failed dial, using the bans and addresses that the error does not mention.
func (d *Doctor) causeOf(p peer.ID, err error) dialerr.Cause {
	if d.Standing.Banned(p) {
		return dialerr.Banned
	}
	if d.limited(p) {
		return dialerr.Limited
	}
	own, _ := d.Host.Network().InterfaceListenAddresses() // without them less is known
	return dialerr.Of(err).From(own)
}

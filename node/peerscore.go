package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/node/internal/host/peerscore"
)

// ErrBanned means a peer that was banned by BanPeer.
var ErrBanned = errors.New("peer is banned")

// ErrSelf means that a peer ID to ban is the node's own.
var ErrSelf = errors.New("the peer is this node itself")

// PeerFault is a misbehaviour that lowers a peer score.
type PeerFault = peerscore.Fault

// PeerStatus is how a peer is treated.
type PeerStatus = peerscore.Status

// Values of PeerStatus.
const (
	PeerNormal  = peerscore.Normal
	PeerTrusted = peerscore.Trusted // named by the operator, so never banned for faults
	PeerBanned  = peerscore.Banned
)

// PeerScore is a peer's score across all protocols.
type PeerScore struct {
	ID     string     `json:"id"`
	Score  float64    `json:"score"` // from 0 (no faults) down to −100
	Status PeerStatus `json:"status"`
	// Until is the end of a ban for faults. An operator's ban has none.
	Until  time.Time   `json:"until,omitzero"`
	Faults []PeerFault `json:"faults"` // the latest, oldest first
}

func scoreOf(e peerscore.Entry) PeerScore {
	return PeerScore{ID: e.Peer.String(), Score: e.Score, Status: e.Status, Until: e.Until, Faults: append([]PeerFault{}, e.Faults...)}
}

// PeerScore returns the score of any peer, known or not.
func (n *Node) PeerScore(p peer.ID) PeerScore {
	if n.scores == nil {
		return PeerScore{}
	}
	return scoreOf(n.scores.Of(p))
}

// PeerScores returns the peers that have faults or that the operator has banned or allowed, worst first. Only the
// operator's decisions survive a restart.
func (n *Node) PeerScores() []PeerScore {
	if n.scores == nil {
		return nil
	}
	var list []PeerScore
	for _, e := range n.scores.All() {
		list = append(list, scoreOf(e))
	}
	return list
}

// BanPeer disconnects a peer and bans it until AllowPeer.
func (n *Node) BanPeer(ctx context.Context, p peer.ID) error {
	return n.admit(ctx, "ban peer "+p.String(), func(ctx context.Context) error {
		if err := p.Validate(); err != nil {
			return fmt.Errorf("ban peer: %w", err)
		}
		if p == n.id {
			return fmt.Errorf("ban peer %s: %w", p, ErrSelf)
		}
		return n.scores.Ban(ctx, p)
	})
}

// AllowPeer lifts any ban of a peer, and exempts it from bans for faults.
func (n *Node) AllowPeer(ctx context.Context, p peer.ID) error {
	return n.admit(ctx, "allow peer "+p.String(), func(ctx context.Context) error {
		if err := p.Validate(); err != nil {
			return fmt.Errorf("allow peer: %w", err)
		}
		if err := n.scores.Allow(ctx, p); err != nil {
			return err
		}
		if n.peering != nil {
			n.peering.Retry(p)
		}
		return nil
	})
}

// openPeerScores opens the peer scores, with the operator's bans and exemptions.
func (n *Node) openPeerScores(ctx context.Context) (err error) {
	n.scores, err = peerscore.Open(ctx, n.guardedState())
	return err
}

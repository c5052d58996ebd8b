package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/standing"
)

// What faults take from a peer's score, of 100. It is banned at half of that.
const (
	// weightGarbage is for what no honest program sends: it is forgiven twice, and a third time
	// only after a while.
	weightGarbage = 20
	// weightOdd is for what can have an honest cause now and then. An honest peer comes to a tenth
	// within a few minutes never.
	weightOdd = 6
	// weightGossip is for invalid messages of gossip, which has no ear for a peer after two of them: so the
	// second has to ban.
	weightGossip = 30
	// weightBan bans at once.
	weightBan = 100
)

// ErrBanned means a peer that was banned by BanPeer.
var ErrBanned = errors.New("peer is banned")

// ErrSelf means that a node was told to keep away from itself.
var ErrSelf = errors.New("it is this node itself")

// PeerFault is something that no honest peer does, or not often.
type PeerFault = standing.Fault

// PeerStatus is how a peer is treated.
type PeerStatus = standing.Status

// The ways to treat a peer.
const (
	PeerNormal  = standing.Normal
	PeerTrusted = standing.Trusted // it was named by the operator, and is not banned for faults
	PeerBanned  = standing.Banned
)

// PeerScore is what is known of a peer, from all protocols.
type PeerScore struct {
	ID     string     `json:"id"`
	Score  float64    `json:"score"` // 0 if nothing bad is known, and −100 at worst
	Status PeerStatus `json:"status"`
	// Until is the end of a ban for faults. A ban by the operator has none.
	Until  time.Time   `json:"until,omitzero"`
	Faults []PeerFault `json:"faults"` // the last ones, oldest first
}

func scoreOf(e standing.Entry) PeerScore {
	return PeerScore{ID: e.Peer.String(), Score: e.Score, Status: e.Status, Until: e.Until, Faults: append([]PeerFault{}, e.Faults...)}
}

// PeerScore tells what is known of a peer. It can be called of anyone.
func (n *Node) PeerScore(p peer.ID) PeerScore {
	if n.standing == nil {
		return PeerScore{}
	}
	return scoreOf(n.standing.Of(p))
}

// PeerScores tells of all peers that have faults, or that the operator has banned or allowed, the
// worst first. What a peer has done is forgotten with the end of the process, and what the operator
// has said is not.
func (n *Node) PeerScores() []PeerScore {
	if n.standing == nil {
		return nil
	}
	var list []PeerScore
	for _, e := range n.standing.All() {
		list = append(list, scoreOf(e))
	}
	return list
}

// BanPeer disconnects a peer, and keeps it away until it is allowed.
func (n *Node) BanPeer(ctx context.Context, p peer.ID) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return fmt.Errorf("ban peer %s: %w", p, err)
	}
	defer call.End(&err)
	if err := p.Validate(); err != nil {
		return fmt.Errorf("ban peer: %w", err)
	}
	if p == n.id {
		return fmt.Errorf("ban peer %s: %w", p, ErrSelf)
	}
	return n.standing.Ban(ctx, p)
}

// AllowPeer ends whatever ban a peer has. From then on it gets none for faults.
func (n *Node) AllowPeer(ctx context.Context, p peer.ID) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return fmt.Errorf("allow peer %s: %w", p, err)
	}
	defer call.End(&err)
	if err := p.Validate(); err != nil {
		return fmt.Errorf("allow peer: %w", err)
	}
	return n.standing.Allow(ctx, p)
}

// openStanding opens what is known of peers.
func (n *Node) openStanding(ctx context.Context) (err error) {
	kept := n.state
	if n.readOnly {
		kept = unwritable{kept}
	}
	n.standing, err = standing.Open(ctx, kept)
	return err
}

// leftoverTime is for how long after a start peers may send what the process before had asked them for:
// they notice after up to 45 seconds that it is gone, and slow lines take their time.
const leftoverTime = 3 * time.Minute

// ranBefore is where it is noted that the node has had a network.
var ranBefore = datastore.NewKey("/ran")

// judge makes the judge of the exchange.
func (n *Node) judge(ctx context.Context) (exchangeJudge, error) {
	j := exchangeJudge{Book: n.standing}
	switch ran, err := n.state.Has(ctx, ranBefore); {
	case err != nil:
		return j, fmt.Errorf("read whether the node ran before: %w", err)
	case ran:
		j.leftovers = time.Now().Add(leftoverTime)
	default:
		if err := n.state.Put(ctx, ranBefore, []byte("yes")); err != nil { // as on a full disk
			n.log.Debug("note that the node runs", "err", err)
		}
	}
	return j, nil
}

// exchangeJudge is what the exchange tells of peers, and hears of them.
type exchangeJudge struct {
	*standing.Book
	leftovers time.Time // until then blocks that nobody asked for may be what an earlier process wanted
}

// Score implements exchange.Judge. Whom the operator has named is asked last as well if it sends garbage.
func (j exchangeJudge) Score(p peer.ID) float64 { return j.Of(p).Score }

// Report implements exchange.Judge. Slowness, stalls and broken promises are no fault here: honest
// peers have slow lines, and lose blocks that they had.
func (j exchangeJudge) Report(p peer.ID, f exchange.Fault) {
	switch f {
	case exchange.FaultJunk:
		if !j.mayBeLeft() {
			j.note(p, string(f), weightOdd)
		}
	case exchange.FaultMalformed:
		j.note(p, string(f), weightGarbage)
	case exchange.FaultFrame, exchange.FaultNodes:
		j.note(p, string(f), weightOdd)
	}
}

// ban hears of those who have sent corrupt blocks again and again. Whoever sends what is left of an earlier
// process forgets it when it is disconnected.
func (j exchangeJudge) ban(p peer.ID) {
	if j.mayBeLeft() {
		j.HangUp(p)
		return
	}
	j.note(p, "corrupt blocks", weightBan)
}

func (j exchangeJudge) mayBeLeft() bool { return time.Now().Before(j.leftovers) }

func (j exchangeJudge) note(p peer.ID, what string, weight float64) {
	j.Book.Report(p, "exchange", what, weight)
}

// docsJudge is what documents tell of peers.
type docsJudge struct{ *standing.Book }

// Report implements replica.Judge. Two histories are no fault here: whoever runs two machines with
// one key, or restores a backup, has made them in good faith.
func (j docsJudge) Report(p peer.ID, f replica.Fault) {
	if f != replica.FaultForked {
		j.Book.Report(p, "documents", string(f), f.Weight())
	}
}

// hearGossip notes that a peer has written an invalid message.
func (n *Node) hearGossip(p peer.ID) {
	n.standing.Report(p, "gossip", "invalid message", weightGossip)
}

// hearDHT notes that a peer has sent a malformed question or answer.
func (n *Node) hearDHT(p peer.ID) {
	n.standing.Report(p, "dht", "malformed message", weightGarbage)
}

// gossipScore is what gossip learns of a peer's score. Until the peer is banned that is never so little that gossip
// would stop to listen: what is not heard cannot be judged.
func (n *Node) gossipScore(p peer.ID) float64 {
	score := n.standing.Score(p)
	if score <= standing.BanScore {
		return score
	}
	return max(score, -weightGarbage)
}

// gate has a host refuse banned peers, and whom the gater refuses that it has.
func gate(b *standing.Book) libp2p.Option {
	return func(c *libp2p.Config) (err error) {
		c.ConnectionGater, err = b.Gater(c.ConnectionGater)
		return err
	}
}

// keepAway has banned peers leave, until ctx ends.
func (n *Node) keepAway(ctx context.Context) {
	n.standing.Run(ctx, n.host.Network(), func(p peer.ID) {
		n.dht.Drop(p)
		e := n.standing.Of(p)
		why := "by order"
		if !e.Until.IsZero() && len(e.Faults) > 0 {
			last := e.Faults[len(e.Faults)-1]
			why = cmp.Or(last.Protocol+": "+last.What, why)
		}
		n.log.Info("peer banned", "peer", p, "for", why, "until", e.Until)
	})
}

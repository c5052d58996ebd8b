package p2phost

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/node/internal/host/peerscore"
)

// The weights that faults subtract from a peer's score. A peer is banned at −50, and −100 is the minimum.
const (
	// weightGarbage is for data that no honest program sends. It is forgiven twice, and a third time only after a while.
	weightGarbage = 20
	// weightOdd is for faults that can have an honest cause now and then. An honest peer never has ten of them
	// within a few minutes.
	weightOdd = 6
	// weightGossip is for invalid gossip messages. Gossip graylists a peer after two of them and then sees no more,
	// so the second has to ban.
	weightGossip = 30
	// weightBan bans at once.
	weightBan = 100
)

// leftoverTime is how long after a start peers may still send blocks that the previous process asked for. They take
// up to 45 seconds to notice that it is gone, and slow links take longer.
const leftoverTime = 3 * time.Minute

// ranBefore is the key that records that the node has been online before.
var ranBefore = datastore.NewKey("/ran")

// OpenExchangeJudge makes the judge of the exchange, and notes in state that the node has run.
func OpenExchangeJudge(ctx context.Context, b *peerscore.Book, state datastore.Datastore, log *slog.Logger) (ExchangeJudge, error) {
	j := ExchangeJudge{Book: b}
	switch ran, err := state.Has(ctx, ranBefore); {
	case err != nil:
		return j, fmt.Errorf("read the restart marker: %w", err)
	case ran:
		j.leftoversUntil = time.Now().Add(leftoverTime)
	default:
		if err := state.Put(ctx, ranBefore, []byte("yes")); err != nil { // as on a full disk
			log.Debug("cannot write the restart marker", "err", err)
		}
	}
	return j, nil
}

// ExchangeJudge connects the exchange to the peer scores.
type ExchangeJudge struct {
	*peerscore.Book
	leftoversUntil time.Time // until then, unrequested blocks may answer the wants of an earlier process
}

// Score implements exchange.Judge. Even a trusted peer is asked last if it sends garbage.
func (j ExchangeJudge) Score(p peer.ID) float64 { return j.Of(p).Score }

// Report implements exchange.Judge. Slowness, stalls and broken promises are no fault here: honest peers have slow
// links, and lose blocks that they had.
func (j ExchangeJudge) Report(p peer.ID, f exchange.Fault) {
	switch f {
	case exchange.FaultJunk:
		if !j.mayBeLeftover() {
			j.note(p, string(f), weightOdd)
		}
	case exchange.FaultMalformed:
		j.note(p, string(f), weightGarbage)
	case exchange.FaultFrame, exchange.FaultNodes:
		j.note(p, string(f), weightOdd)
	}
}

// Corrupt bans a peer that has sent corrupt blocks repeatedly. Shortly after a restart it only disconnects the
// peer, which makes it forget the wants of the earlier process.
func (j ExchangeJudge) Corrupt(p peer.ID) {
	if j.mayBeLeftover() {
		j.HangUp(p)
		return
	}
	j.note(p, "corrupt blocks", weightBan)
}

func (j ExchangeJudge) mayBeLeftover() bool { return time.Now().Before(j.leftoversUntil) }

func (j ExchangeJudge) note(p peer.ID, what string, weight float64) {
	j.Book.Report(p, "exchange", what, weight)
}

// DocsJudge connects documents to the peer scores.
type DocsJudge struct{ *peerscore.Book }

// Report implements replica.Judge. A forked history is no fault here: a user who runs two machines with one key, or
// restores a backup, makes one in good faith.
func (j DocsJudge) Report(p peer.ID, f replica.Fault) {
	if f != replica.FaultForked {
		j.Book.Report(p, "documents", string(f), f.Weight())
	}
}

// GossipJudge connects gossip to the peer scores.
type GossipJudge struct{ Book *peerscore.Book }

// Invalid notes that a peer has written an invalid message.
func (j GossipJudge) Invalid(p peer.ID) { j.Book.Report(p, "gossip", "invalid message", weightGossip) }

// Score returns a peer's score for gossip. Until the peer is banned it is never low enough for graylisting, because
// the faults in ignored messages would go unnoticed.
func (j GossipJudge) Score(p peer.ID) float64 {
	score := j.Book.Score(p)
	if score <= peerscore.BanScore {
		return score
	}
	return max(score, -weightGarbage)
}

// DHTJudge connects the DHT to the peer scores.
type DHTJudge struct{ Book *peerscore.Book }

// Malformed notes that a peer has sent a malformed request or response.
func (j DHTJudge) Malformed(p peer.ID) { j.Book.Report(p, "dht", "malformed message", weightGarbage) }

// gate makes a host refuse banned peers and filtered addresses, besides those that its own gater or o.Gater refuses.
func gate(b *peerscore.Book, o Options) libp2p.Option {
	return func(c *libp2p.Config) error {
		gater, err := b.Gater(c.ConnectionGater)
		if err != nil {
			return err
		}
		if o.Gater != nil {
			gater = o.Gater(gater)
		}
		c.ConnectionGater = o.Refused.Gater(gater)
		return nil
	}
}

// DropBanned disconnects banned peers and drops them from the routing table, until ctx ends.
func DropBanned(ctx context.Context, b *peerscore.Book, h host.Host, d *dht.DHT, log *slog.Logger) {
	b.Run(ctx, h.Network(), func(p peer.ID) {
		d.Drop(p)
		e := b.Of(p)
		why := "operator's request"
		if !e.Until.IsZero() && len(e.Faults) > 0 {
			last := e.Faults[len(e.Faults)-1]
			why = cmp.Or(last.Protocol+": "+last.What, why)
		}
		log.Info("peer banned", "peer", p, "for", why, "until", e.Until)
	})
}

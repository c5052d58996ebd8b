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

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/node/internal/host/peerscore"
)

// gossipScoreMin is the lowest score that gossip sees of a peer that is not banned. It is well above graylisting.
const gossipScoreMin = -20

// leftoverTime is how long after a start peers may still send blocks that the previous process asked for. They take
// up to 45 seconds to notice that it is gone, and slow links take longer.
const leftoverTime = 3 * time.Minute

// ranBefore is the key that records that the node has been online before.
var ranBefore = datastore.NewKey("/ran")

// OpenExchangeJudge makes the judge of the exchange, and notes in state that the node has run.
func OpenExchangeJudge(ctx context.Context, b *peerscore.Book, state datastore.Datastore, log *slog.Logger) (ExchangeJudge, error) {
	j := ExchangeJudge{book: b}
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

// ExchangeJudge connects the exchange to the peer scores. It excuses blocks that an earlier process may have asked for.
type ExchangeJudge struct {
	book           *peerscore.Book
	leftoversUntil time.Time // until then, unrequested blocks may answer the wants of an earlier process
}

// Score returns a peer's score for the exchange. Even a trusted peer is asked last if it sends garbage.
func (j ExchangeJudge) Score(p peer.ID) float64 { return j.book.Of(p).Score }

// Report records a fault, unless it is a block that may be a leftover.
func (j ExchangeJudge) Report(p peer.ID, k fault.Kind) {
	if k == fault.ExchangeJunk && j.mayBeLeftover() {
		return
	}
	j.book.Report(p, k)
}

// Corrupt bans a peer that has sent corrupt blocks repeatedly. Shortly after a restart it only disconnects the
// peer, which makes it forget the wants of the earlier process.
func (j ExchangeJudge) Corrupt(p peer.ID) {
	if j.mayBeLeftover() {
		j.book.HangUp(p)
		return
	}
	j.book.Report(p, fault.ExchangeCorrupt)
}

func (j ExchangeJudge) mayBeLeftover() bool { return time.Now().Before(j.leftoversUntil) }

// GossipScore returns a peer's score for gossip. Until the peer is banned it is never low enough for graylisting,
// because the faults in ignored messages would go unnoticed.
func GossipScore(b *peerscore.Book, p peer.ID) float64 {
	score := b.Score(p)
	if score <= peerscore.BanScore {
		return score
	}
	return max(score, gossipScoreMin)
}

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

package dht

import (
	"context"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
)

const (
	// regionDials is about how many dials the lookups and the records of one region take.
	regionDials = 100
	// catchUpTime is for how long a reprovider is not paced after the node was off or asleep: records
	// may have expired meanwhile.
	catchUpTime = 10 * time.Minute
)

// pacedSweep is the reprovider's way to the network. It paces lookups and records as long as that
// lets no record expire.
type pacedSweep struct {
	pb.MessageSender
	lookups sweepLookups
	from    time.Time     // nothing is paced before
	turn    chan struct{} // holds a token while a paced lookup runs
}

func (d *DHT) newPacedSweep(c *core, fresh bool) pacedSweep {
	s := pacedSweep{MessageSender: c.MessageSender(), lookups: sweepLookups{d, c}, turn: make(chan struct{}, 1)}
	if !fresh {
		s.from = time.Now().Add(catchUpTime)
	}
	return s
}

// pace makes work unhurried if a paced cycle takes no more than half of the time it has.
func (s pacedSweep) pace(ctx context.Context) context.Context {
	d := s.lookups.d
	provided, _ := d.journal.sizes()
	regions := min(provided, 1+d.networkSize(s.lookups.c)/replicas)
	if time.Now().Before(s.from) || regions > int(d.o.ReprovideInterval/2/(regionDials*dialGap)) {
		return ctx
	}
	return Unhurried(ctx)
}

// GetClosestPeers runs paced lookups one by one. Side by side each would be so slow that the
// addresses it has heard of expire before it dials them.
func (s pacedSweep) GetClosestPeers(ctx context.Context, key string) ([]peer.ID, error) {
	ctx = s.pace(ctx)
	if !s.lookups.d.pacer.paces(ctx) {
		return s.lookups.GetClosestPeers(ctx, key)
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return s.lookups.GetClosestPeers(ctx, key)
}

// SendMessage implements pb.MessageSender.
func (s pacedSweep) SendMessage(ctx context.Context, p peer.ID, m *pb.Message) error {
	return s.MessageSender.SendMessage(s.pace(ctx), p, m)
}

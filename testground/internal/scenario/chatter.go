package scenario

import (
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// chatter: a peer publishes small messages to one neighbour, as fast as they arrive, while another downloads a file
// from it. The messages' time shows their share of its uplink.
var chatter = Scenario{
	Name: "chatter", Doc: "small messages share an uplink with a bulk transfer", Peers: chatterPeers,
	TimeMax: time.Hour, Daemons: LinedDaemons,
	Params: []Param{
		{"size", "4194304", "file size, bytes"},
		{"count", "1000", "number of messages"},
		{"rate", "2mbit", "the sender's uplink"},
		{rttParam.Name, "50ms", rttParam.Doc},
	},
	Run: runChatter,
}

const (
	chatterPeers = 3    // further ones stay off
	chatterSize  = 1000 // bytes of a message
	// chatterAhead is how many messages may be under way. Gossip drops what exceeds its queues.
	chatterAhead = 24
)

func runChatter(ctx context.Context, r *Run) error {
	size, count, narrow := r.Int("size"), r.Int("count"), r.Line()
	narrow.Up = r.Rate("rate")
	if r.Peers < chatterPeers || size < 1 || count < 1 {
		return fmt.Errorf("chatter: want %d peers, and a size and a count of at least 1", chatterPeers)
	}
	if err := r.populateAt(r.Duration("rtt")); err != nil {
		return err
	}

	peers := r.Net.Peers()[:chatterPeers]
	sender, listener, reader := peers[0], peers[1], peers[2]
	sender.SetLine(narrow)
	if err := r.Start(ctx, peers); err != nil {
		return err
	}
	file, err := r.add(ctx, sender, size)
	if err != nil {
		return err
	}
	if err := reader.Connect(ctx, sender); err != nil {
		return err
	}

	underWay := semaphore.NewWeighted(chatterAhead)
	publish, err := r.listen(ctx, newsName, peers[:2], 1, func(p *sim.Peer, _ []byte, _ peer.ID) {
		if p == listener {
			underWay.Release(1)
		}
	})
	if err != nil {
		return err
	}
	time.Sleep(settleTime)

	tasks, ctx := errgroup.WithContext(ctx)
	tasks.Go(func() error { return r.fetch(ctx, reader, file, "fetch_time_s") })
	tasks.Go(func() error { return r.chat(ctx, publish[0], count, underWay) })
	return tasks.Wait()
}

// chat publishes count messages, and records the time until the listener has released them all from underWay.
func (r *Run) chat(ctx context.Context, publish publishing, count int, underWay *semaphore.Weighted) error {
	began := time.Now()
	for i := range count {
		if err := underWay.Acquire(ctx, 1); err != nil {
			return fmt.Errorf("await the messages before %d: %w", i, err)
		}
		if err := publish(ctx, fmt.Appendf(nil, "%*d", chatterSize, i)); err != nil {
			return fmt.Errorf("publish message %d: %w", i, err)
		}
	}

	if err := underWay.Acquire(ctx, chatterAhead); err != nil {
		return fmt.Errorf("await the last messages: %w", err)
	}
	r.Measure.Add("messages_time_s", r.Net.Age(), -1, time.Since(began).Seconds())
	return nil
}

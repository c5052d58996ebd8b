package scenario

import (
	"errors"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// queued is a NIC that can have a router's queue.
type queued interface{ Backlog() time.Duration }

// watchQueues gives the peers the run's queue, if it has one. Until stop is called it samples how
// long a ping would wait there, and then records the 95th percentile of each peer.
func (r *Run) watchQueues(peers []*sim.Peer) (stop func(), err error) {
	line := r.Line()
	line.Queue = r.Duration("queue")
	if line.Queue == 0 {
		return func() {}, nil
	}
	for _, p := range peers {
		if _, ok := p.NIC().(queued); !ok {
			return nil, errors.New("set queue: this network has no packets to queue; use -net quic")
		}
		p.NIC().SetLine(line)
	}
	waits, done := make([][]time.Duration, len(peers)), make(chan struct{})
	go func() {
		for {
			for i, p := range peers {
				waits[i] = append(waits[i], p.NIC().(queued).Backlog())
			}
			if !backoff.SleepUnless(done, 20*time.Millisecond) {
				return
			}
		}
	}()
	return func() {
		done <- struct{}{}
		for i, list := range waits {
			slices.Sort(list)
			r.Measure.Add("queue_p95_s", r.Net.Age(), peers[i].Number(), list[len(list)*95/100].Seconds())
		}
	}, nil
}

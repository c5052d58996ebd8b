package topicsync

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
)

const (
	// queuedPullsMax is how many pulls of a document wait. Further ones are dropped, and anti-entropy makes up for
	// them.
	queuedPullsMax = 16
	// triesMax is how often a pull is repeated, after syncer.AgainDelay each, while announced heads stay missing.
	triesMax = 3
	// refusalsMax is how often a busy peer is asked again in the background. The pauses add up to about the default
	// interval of anti-entropy, which then takes over.
	refusalsMax = 20
)

// pullTask is a queued pull from a peer that may have missing commits.
type pullTask struct {
	from      peer.ID
	heads     []commit.ID // the commits expected from the peer; empty to pull in any case
	tries     int
	refusals  int  // how often the peer was busy
	forwarded bool // the topic has forwarded the announcement, so it needs no repetition
}

// arrivalLoop pulls from each peer that joins the topic, and redeems the held ticket when its issuer joins.
func (d *Doc) arrivalLoop(ctx context.Context, topic Topic) {
	for {
		p, err := topic.Arrival(ctx)
		if err != nil {
			return
		}
		d.queuePull(pullTask{from: p})
		d.noteArrival(p)
		d.ticket.NoteArrival(p)
	}
}

// PullSoon schedules a pull from a peer.
func (d *Doc) PullSoon(from peer.ID) { d.queuePull(pullTask{from: from}) }

// queuePull queues a pull, or drops it if the queue is full.
func (d *Doc) queuePull(c pullTask) {
	select {
	case d.pulls <- c:
	default:
	}
}

// pullLoop runs the queued pulls one at a time. About once per interval it also pulls from a random peer of the topic.
func (d *Doc) pullLoop(ctx context.Context, topic Topic) {
	interval := d.o.Interval
	timer := time.NewTimer(retry.Jitter(interval))
	defer timer.Stop()
	for {
		var c pullTask
		select {
		case <-ctx.Done():
			return
		case c = <-d.pulls:
		case <-timer.C:
			timer.Reset(retry.Jitter(interval))
			peers := topic.Peers()
			if len(peers) == 0 {
				continue
			}
			c.from = peers[rand.IntN(len(peers))]
		}
		d.runPull(ctx, c)
	}
}

// runPull pulls from a peer unless the expected heads have arrived meanwhile. It queues the task again if the peer is
// busy, or the heads stay missing.
func (d *Doc) runPull(ctx context.Context, c pullTask) {
	has, err := d.stored.Has(ctx, c.heads...)
	satisfied := len(c.heads) > 0 && has
	if err != nil || satisfied {
		return
	}

	applied, err := d.carrier.Pull(ctx, c.from)
	if station.IsBusy(err) && c.refusals < refusalsMax {
		pause := retry.Pause(c.refusals)
		c.refusals++
		time.AfterFunc(pause, func() { d.queuePull(c) }) // other peers are pulled from meanwhile
		return
	}
	if err != nil && ctx.Err() == nil {
		d.o.Counts.Failed.Add(1)
		d.o.Logger.Info("pull document", "doc", d.id, "peer", c.from, "err", err)
	}

	if applied > 0 && !c.forwarded {
		d.AnnounceSoon()
	}

	if len(c.heads) == 0 || c.tries == triesMax {
		return
	}
	if has, err := d.stored.Has(ctx, c.heads...); err == nil && !has {
		c.tries++
		time.AfterFunc(syncer.AgainDelay, func() { d.queuePull(c) })
	}
}

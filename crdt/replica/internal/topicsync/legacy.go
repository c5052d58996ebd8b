package topicsync

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// A legacy peer runs a build that publishes announcements in plain text, ignores sealed ones and
// answers no hello. This file keeps such peers in sync without repeating their plain text.
const (
	// plainMax is how many plain announcements of a document wait to be applied. Later pulls make up for a dropped one.
	plainMax = 64
	// nudgesMax is how many legacy peers are notified of a change. They announce it to the others.
	nudgesMax = syncer.PullsMax
	// nudgeTimeout is how long a slow legacy peer may delay the next notification of the others.
	nudgeTimeout = 5 * time.Second
)

// isLegacy reports whether a peer has not advertised wire.HelloProtocol.
func (d *Doc) isLegacy(p peer.ID) bool {
	id, err := d.o.Host.Peerstore().FirstSupportedProtocol(p, wire.HelloProtocol)
	return err != nil || id == ""
}

// awaitsProof reports whether a pull from a peer would fetch the whole document again. That happens while a legacy peer
// has not proven that it knows the ID, which it does only with a request of its own.
func (d *Doc) awaitsProof(ctx context.Context, p peer.ID) bool {
	if notify.Closed(d.begun) {
		return d.isLegacy(p) && !d.mayNameCommits(ctx, p)
	}
	return false
}

// queuePlain hands a valid plain announcement to receivePlainLoop. The topic must not deliver it, since it would also
// forward it to peers that lack the document's ID.
func (d *Doc) queuePlain(m Message) {
	select {
	case d.plain <- m:
	default:
	}
}

// receivePlainLoop handles the announcements of legacy peers.
func (d *Doc) receivePlainLoop(ctx context.Context) {
	for m := range notify.Each(ctx, d.plain) {
		d.handleAnnouncement(ctx, m)
	}
}

// nudgeLoop notifies legacy peers of changes, at most once per syncer.LingerTime. When ctx ends it still notifies them
// of the last change and leaves them that long to pull, all within syncer.FlushTimeout.
func (d *Doc) nudgeLoop(ctx context.Context, topic Topic) {
	grace, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(syncer.FlushTimeout, cancel) })()
	for grace.Err() == nil {
		if !notify.Wait(ctx, d.nudges) {
			select {
			case <-d.nudges:
			default:
				return
			}
		}
		end := ctx.Done()
		if d.nudge(grace, topic) {
			end = grace.Done()
		}
		backoff.SleepUnless(end, syncer.LingerTime)
	}
}

// nudge pulls from some legacy members, and reports whether there are any. The pull names the new
// heads, so the peer pulls in turn.
func (d *Doc) nudge(ctx context.Context, topic Topic) bool {
	ctx, cancel := context.WithTimeout(ctx, nudgeTimeout)
	defer cancel()
	peers := slices.DeleteFunc(slices.Clone(topic.Peers()), func(p peer.ID) bool { return !d.isLegacy(p) || !d.mayNameCommits(ctx, p) })
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	var pulls sync.WaitGroup
	for _, p := range peers[:min(len(peers), nudgesMax)] {
		pulls.Go(func() {
			applied, err := d.carrier.Pull(ctx, p)
			if err != nil {
				d.queuePull(pullTask{from: p}) // the background pull waits for busy and slow peers, and logs
			}
			if applied > 0 {
				d.AnnounceSoon()
			}
		})
	}
	pulls.Wait()
	return len(peers) > 0
}

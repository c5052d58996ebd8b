package live

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/beat"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// burstPause follows the first event, so that one save makes one version.
	burstPause = 100 * time.Millisecond
	// Events start no attempt within restMin of the last, nor within the time of restShare scans. That bounds the cost
	// of a folder that keeps changing.
	restMin   = 500 * time.Millisecond
	restShare = 15
)

// Run publishes each change until ctx or the ticket ends. It survives other failures, including a restart of the node.
// It needs PublishOptions.Ticket, or a first Publish.
func (p *Publisher) Run(ctx context.Context, published func(Published) error) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	lost := p.watchNode(ctx, &watching)
	for {
		if notify.Closed(lost) {
			if !p.reconnect(ctx) {
				return nil
			}
			lost = p.watchNode(ctx, &watching)
		}

		v, err := p.attempt(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, ErrEnded) {
			return err
		}

		p.show(cmp.Or(err, p.deadTicket))
		if v.Cid != "" && v.Cid != p.share.Version {
			if err := published(v); err != nil {
				return err
			}
		}
		p.rest(ctx, lost, err != nil)
	}
}

// watchNode returns a channel that is closed when the node or the ticket ends.
func (p *Publisher) watchNode(ctx context.Context, watching *sync.WaitGroup) <-chan struct{} {
	lost := make(chan struct{})
	versions := p.o.Client.Follow(ctx, p.o.Ticket)
	watching.Go(func() {
		defer close(lost)
		for range versions {
		}
	})
	return lost
}

// reconnect waits for a node. It returns false if ctx ends first.
func (p *Publisher) reconnect(ctx context.Context) bool {
	if p.o.Reconnect == nil {
		return true
	}
	p.o.Board.showUpdating()
	for {
		c, err := p.o.Reconnect(ctx, p.o.Ticket)
		if ctx.Err() != nil {
			return false
		}
		if err == nil {
			p.abandonReadings()
			p.o.Client = c
			p.announced = false
			return true
		}
		p.show(err)
		backoff.Sleep(ctx, pollPauseMin)
	}
}

// attempt publishes the changes, if there are any.
func (p *Publisher) attempt(ctx context.Context) (v Published, err error) {
	if p.o.Add.InPlace && p.last != nil && p.o.Watch.Events.Expired(p.o.Add.Share.Live) && isFolder(p.o.Watch.Path) {
		p.doubtUnserved(ctx)
	}

	if r := p.takeReading(); r != nil {
		v, err = p.publishReading(ctx, r)
	} else {
		v, err = p.publishOrRelease(ctx)
	}
	if err == nil {
		p.failedAdds = 0
	}
	return v, err
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// show puts the result of an attempt on the board.
func (p *Publisher) show(err error) {
	held := slices.Concat(p.held, p.unread, p.incomplete)
	slices.Sort(held)
	held = slices.Compact(held)

	p.o.Board.Update(func(s *Status) {
		s.Held = held[:min(len(held), heldShownMax)]
		s.HeldCount = len(held)
		if p.last != nil {
			s.Version = p.last.Cid
		}
		switch {
		case err != nil:
		case len(held) > 0:
			s.State = Held
			s.Problem = ""
		default:
			s.State = UpToDate
			s.Problem = ""
		}
	})

	if err == nil {
		p.o.Board.showPolling(p.o.Watch.Events.Polling(), p.o.Note)
	} else if p.o.Board.Fail(err) {
		p.o.Warn("followers keep the last version: %s", describe(err))
	}
}

// rest returns when the next attempt is due, or ctx has ended.
func (p *Publisher) rest(ctx context.Context, lost <-chan struct{}, failed bool) {
	events := p.o.Watch.Events
	began := time.Now()
	changed, read := events.Changed(), p.readingReady

	// Choose a timer for the cases in which no event may come.
	var poll <-chan time.Time
	switch {
	case p.failedAdds > 0: // an event must not repeat a long read
		changed, read = nil, nil
		poll = time.After(backoff.Delay(pollPauseMin, retryPauseMax, p.failedAdds-1))
	case p.stale+len(p.incomplete) > 0 && events.Polling() == "":
		// No event says that a file has stopped changing, or that an excluded one is gone.
		poll = time.After(max(pollPauseMin, restShare*p.pace.cost()))
	case failed || len(p.unread) > 0 || events.Polling() != "":
		poll = time.After(p.pace.pause())
	}

	// Wait. The beat checks the conditions that send no event.
	for {
		select {
		case <-beat.Next(pollPauseMin):
			if !notify.Closed(lost) && !p.isReleaseAsked() && !events.Expired(p.o.Add.Share.Live) {
				continue
			}
		case <-changed:
			backoff.Sleep(ctx, max(burstPause, max(restMin, restShare*p.pace.cost())-time.Since(began)))
		case <-read:
		case <-poll:
		case <-ctx.Done():
		}
		return
	}
}

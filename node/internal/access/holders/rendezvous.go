package holders

import (
	"context"
	"sync"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

const (
	// meetDelay is how long a fetch by ticket runs before it advertises itself and looks for other receivers: a
	// shorter one is not worth a search. Any later, a crowd has begun whole leaves that it could have passed on in slices.
	meetDelay = 500 * time.Millisecond
	// announceDelay replaces it for the public network, where a record costs dozens of connections.
	announceDelay = 2 * time.Second
	// meetPause is the pause before the second search. It doubles up to meetPauseMax.
	meetPause    = 5 * time.Second
	meetPauseMax = time.Minute
	// meetTime is how long a search may take.
	meetTime = 30 * time.Second
	// holdersMax is how many holders one search connects to, and meetingsMax how many fetches search at a time.
	// Others wait.
	holdersMax  = 16
	meetingsMax = 16
	// pollInterval is how often the progress of a fetch or of other receivers is checked.
	pollInterval = 200 * time.Millisecond
)

// startRendezvous lets the receivers of a ticket find each other until done is closed. They then fetch from one another,
// and the issuer may leave early.
func (h *Holders) startRendezvous(t *heldTicket, done <-chan struct{}) {
	h.spawn(func(ctx context.Context) { h.joinOthers(ctx, t, done) })
}

func (h *Holders) joinOthers(ctx context.Context, t *heldTicket, done <-chan struct{}) {
	// The first pause outlasts the fetch: a finished receiver is of use to others.
	if !backoff.Sleep(ctx, meetDelay) || !h.awaitRoot(ctx, t.key, done) {
		return
	}
	if err := h.net.Router.ProvideNew(ctx, t.key); err != nil && ctx.Err() == nil {
		h.o.Logger.Warn("cannot publish the provider record of a ticket", "ticket", t.Secret.ID(), "err", err)
	}

	for pause := range backoff.Delays(meetPause, meetPauseMax) {
		if !h.awaitMeeting(ctx, done) {
			return
		}
		h.lookForOthers(ctx, t)
		<-h.meetings
		if !sleep(ctx, done, pause) {
			return
		}
	}
}

// awaitMeeting takes a token of meetings, unless the fetch is done first.
func (h *Holders) awaitMeeting(ctx context.Context, done <-chan struct{}) bool {
	if notify.Closed(done) {
		return false
	}
	select {
	case h.meetings <- struct{}{}:
		return true
	case <-done:
	case <-ctx.Done():
	}
	return false
}

// awaitRoot reports whether the root of a ticket's content arrives before its fetch is done.
func (h *Holders) awaitRoot(ctx context.Context, key cid.Cid, done <-chan struct{}) bool {
	for fetching := true; ; fetching = sleep(ctx, done, pollInterval) {
		if !fetching && h.net.Exchange.Flush(ctx) != nil {
			return false
		}
		if here, err := h.Advertises(ctx, key); here || err != nil || !fetching {
			return here
		}
	}
}

// lookForOthers greets the providers of a ticket's key.
func (h *Holders) lookForOthers(ctx context.Context, t *heldTicket) {
	ctx, cancel := context.WithTimeout(ctx, netpath.Stretch(h.net.Host, meetTime))
	defer cancel()
	var greetings sync.WaitGroup
	defer greetings.Wait()
	met := 0
	for p, err := range h.net.Router.FindProviders(ctx, t.key) {
		if err != nil || met == holdersMax {
			return
		}
		met++
		if !h.mayLearnCIDs(p.ID, t) {
			greetings.Go(func() { h.greet(ctx, p, t) })
		}
	}
}

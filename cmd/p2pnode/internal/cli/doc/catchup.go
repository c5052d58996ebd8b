package doc

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// The pause before a line of progress doubles, so that a quick command prints none, and a long one few.
const (
	progressPauseMin = time.Second
	progressPauseMax = 10 * time.Second
)

// showCatchUp prints how far the daemon has fetched the members' edits, until stop is called.
func (a *app) showCatchUp(ctx context.Context, b *env.Backend) (stop func()) {
	if !b.Online || !a.ShowsProgress() {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var polls sync.WaitGroup
	polls.Go(func() {
		for n := 0; backoff.Sleep(ctx, backoff.Delay(progressPauseMin, progressPauseMax, n)); n++ {
			p, err := b.CatchUpProgress(ctx)
			switch {
			case err != nil: // an older daemon lacks the route
				return
			case p.Done < p.Total:
				a.Note("fetching the members' edits: %d of %s", p.Done, env.Count(p.Total, "document version"))
			}
		}
	})
	return func() {
		cancel()
		polls.Wait()
	}
}

func (a *app) noteUnsynced(unsynced bool) {
	if unsynced {
		a.Note("no member or keeper was reached first, so the member's work since the last sync is void")
	}
}

// unfetched returns the error for a removal that lacks work in some documents, or nil.
func unfetched(docs []control.WorkspaceDoc) error {
	if len(docs) == 0 {
		return nil
	}
	var names []string
	for _, d := range docs {
		names = append(names, cmp.Or(d.Name, d.ID))
	}
	return &control.Error{Code: control.CodePartial,
		Message: fmt.Sprintf("the member is removed, but their last edits may be void: an online device did not send its version of %s", strings.Join(names, ", ")),
		Hint:    "to get such edits back, sync with that device, make the member a writer again, and repeat the command"}
}

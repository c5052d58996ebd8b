package env

import (
	"context"
	"fmt"
	"sync"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// NoteAddresses offers the other addresses of a web link.
func (a *Env) NoteAddresses(others []string) {
	for _, other := range others {
		a.Note("from another network of this machine: %s", other)
	}
}

// NoteMoved prints a web link whose address has changed.
func (a *Env) NoteMoved(link string) {
	a.PrintQR(link)
	a.Warn("the network has changed; the link is now %s", link)
}

// A linkWatch tells the sender about the visitors of web links, and about changed addresses.
type linkWatch struct {
	*Env
	live   bool                     // a line of progress is shown
	urls   map[string]string        // of the local links, by ticket
	visits map[string]control.Visit // as last reported, by ID
}

// WatchLinks reports the visitors of web links in the background, until stop is called.
func (a *Env) WatchLinks(ctx context.Context, b *Backend) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		w := linkWatch{Env: a}
		for backoff.Sleep(ctx, receiversInterval) {
			w.look(ctx, b)
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

// look reports the changes since its last call, and returns the progress of the running downloads.
func (w *linkWatch) look(ctx context.Context, b *Backend) (running []string) {
	links, err := b.Links(ctx)
	if err != nil {
		return nil // the command's own requests report a lost node
	}

	urls := make(map[string]string)
	visits := make(map[string]control.Visit)
	for _, l := range links {
		if l.Host == "" {
			urls[l.Ticket] = l.URL
			if before, known := w.urls[l.Ticket]; known && before != l.URL {
				w.clear(w.live)
				w.NoteMoved(l.URL)
			}
		}
		for _, v := range l.Visits {
			w.tell(l, v, w.visits[v.ID])
			visits[v.ID] = v
			if v.State == control.VisitRunning {
				running = append(running, fmt.Sprintf("%s %d %%", Display(v.Visitor), v.Percent()))
			}
		}
	}

	w.urls = urls
	w.visits = visits
	return running
}

func (w *linkWatch) tell(l control.Link, v, before control.Visit) {
	switch {
	case w.JSON && v != before:
		_ = w.Emit("progress", map[string]any{"cid": l.Cid, "visit": v}) // the link outlives the reader of this output
	case v.State == before.State, v.Viewing && before.ID != "": // a player stops and resumes all the time
	default:
		w.clear(w.live)
		w.Note("%s", DescribeVisit(v))
	}
}

// DescribeVisit returns the state of a download from a web link as a sentence.
func DescribeVisit(v control.Visit) string {
	switch {
	case v.Viewing:
		return fmt.Sprintf("%s has opened %s", v.Visitor, v.Name)
	case v.State == control.VisitComplete:
		return fmt.Sprintf("%s has downloaded %s", v.Visitor, v.Name)
	case v.State == control.VisitStopped:
		return fmt.Sprintf("%s has stopped at %d %% of %s", v.Visitor, v.Percent(), v.Name)
	}
	return fmt.Sprintf("%s fetches %s: %d %%", v.Visitor, v.Name, v.Percent())
}

package ui

import (
	"context"
	"sync"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/uploadlink"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/transfer/webupload"
)

// arrivalsMax is how many received files the page lists.
const arrivalsMax = 200

// inbox runs the page's link for uploads. The daemon chooses the folder, so a request cannot direct a write.
type inbox struct {
	options uploadlink.Options

	changing sync.Mutex // held while a link starts or stops; guards stop
	stop     func()     // ends the latest link and waits for it; nil before the first

	mu    sync.Mutex // guards state
	state inboxState
}

type inboxState struct {
	Folder   string            `json:"folder"`
	Link     uploadlink.State  `json:"link,omitzero"`
	Arrivals []webupload.Event `json:"arrivals,omitempty"` // newest first
	Earlier  int               `json:"earlier,omitempty"`  // arrivals that the list has dropped
}

// start replaces the link, and returns when the new one works.
func (in *inbox) start(ctx context.Context, request struct{ Via string }) (inboxState, error) {
	in.changing.Lock()
	defer in.changing.Unlock()
	if in.stop != nil {
		in.stop()
	}

	ready := make(chan struct{}, 1)
	ended := make(chan error, 1)
	o := in.options
	o.Via = request.Via
	o.Report = in.add
	o.Show = func(s uploadlink.State) {
		in.setLink(s)
		notify.Send(ready)
	}

	life, cancel := context.WithCancel(context.WithoutCancel(ctx)) // the link outlives the tab
	var running sync.WaitGroup
	running.Go(func() {
		ended <- uploadlink.Run(life, o)
		in.setLink(uploadlink.State{})
	})
	in.stop = func() {
		cancel()
		running.Wait()
	}

	// The link works once it is first shown. If Run returns before that, it has failed to start.
	select {
	case <-ready:
		return in.read(ctx, struct{}{})
	case err := <-ended:
		return inboxState{}, err
	}
}

func (in *inbox) end(context.Context, struct{}) (struct{}, error) {
	in.close()
	return struct{}{}, nil
}

func (in *inbox) close() {
	in.changing.Lock()
	defer in.changing.Unlock()
	if in.stop != nil {
		in.stop()
	}
}

func (in *inbox) read(context.Context, struct{}) (inboxState, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.state, nil
}

func (in *inbox) setLink(s uploadlink.State) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.state.Link = s
}

func (in *inbox) add(e webupload.Event) {
	in.mu.Lock()
	defer in.mu.Unlock()
	all := append([]webupload.Event{e}, in.state.Arrivals...)
	in.state.Arrivals = all[:min(len(all), arrivalsMax)]
	in.state.Earlier += len(all) - len(in.state.Arrivals)
}

// clear empties the list of arrivals. Their files stay.
func (in *inbox) clear(context.Context, struct{}) (struct{}, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.state.Arrivals, in.state.Earlier = nil, 0
	return struct{}{}, nil
}

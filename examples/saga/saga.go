package main

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/crdt/app"
)

// Log is the shared document: the trips by their IDs.
type Log map[string]Trip

// Trip is one saga.
type Trip struct {
	Runner  string  // the session that runs it; a peer that restarts has a new one
	Outcome Outcome // "" until it is settled
}

// Outcome is how a saga has ended.
type Outcome string

// The outcomes.
const (
	Booked    Outcome = "booked"
	Cancelled Outcome = "cancelled"
)

// Agent books trips, and settles those that other agents have abandoned.
type Agent struct {
	log     *app.Doc[Log]
	session string
	steps   []*Service // the last one cannot be undone
}

// Book runs a saga to its end. A step that fails has the earlier ones undone.
func (a Agent) Book(ctx context.Context, trip string) (Outcome, error) {
	if err := a.begin(ctx, trip); err != nil {
		return "", err
	}
	for _, s := range a.steps {
		if !s.Book(trip) {
			break
		}
	}
	return a.settle(ctx, trip)
}

// begin records the trip, and waits until another peer has the record. So no booking is ever known to this peer alone.
func (a Agent) begin(ctx context.Context, trip string) error {
	v, err := a.log.Update(ctx, func(l *Log) error {
		(*l)[trip] = Trip{Runner: a.session}
		return nil
	})
	if err != nil {
		return err
	}
	return a.log.WaitDelivered(ctx, v)
}

// settle ends a saga, however far it has come. Any peer may call it at any time, even several at once: the last step
// decides, and they all get the same answer from it.
func (a Agent) settle(ctx context.Context, trip string) (Outcome, error) {
	outcome := Cancelled
	for _, s := range slices.Backward(a.steps) {
		if !s.Cancel(trip) {
			outcome = Booked // the last step has happened, and so have all before it
			break
		}
	}
	_, err := a.log.Update(ctx, func(l *Log) error {
		(*l)[trip] = Trip{(*l)[trip].Runner, outcome}
		return nil
	})
	return outcome, err
}

// Supervise settles abandoned trips whenever the log or the set of sessions changes, until ctx ends.
func (a Agent) Supervise(ctx context.Context) error {
	checks, running := errgroup.WithContext(ctx)
	checks.Go(func() error {
		stop := func() {}
		defer func() { stop() }()
		for log, err := range a.log.Watch(running) {
			if stop(); err != nil {
				return err
			}
			current, cancel := context.WithCancel(running)
			stop = cancel
			checks.Go(func() error {
				if err := a.settleAbandoned(current, log.Value); current.Err() == nil {
					return err
				}
				return nil // a newer log has taken over
			})
		}
		return nil
	})
	if err := checks.Wait(); ctx.Err() == nil {
		return err
	}
	return nil
}

// settleAbandoned settles the open trips of log whose runner is absent, now or before ctx ends. It judges the sets of
// one watch: a second look at the sessions could see a runner whose short visit that watch never reports.
func (a Agent) settleAbandoned(ctx context.Context, log Log) error {
	for sessions, err := range app.Presences[string](ctx, a.log) {
		if err != nil {
			return err
		}
		present := make(map[string]bool)
		for _, s := range sessions {
			present[s.Session] = true
		}
		for id, trip := range log {
			if trip.Outcome == "" && !present[trip.Runner] {
				if _, err := a.settle(ctx, id); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

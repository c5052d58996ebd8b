// Command saga books trips at four services that share no transaction. If a step fails, or the peer that runs the steps
// dies half way, the earlier steps are compensated.
//
// A shared document logs each trip before its first step, and presence shows which peers are alive. Every peer settles
// the open trips of a peer that is gone.
//
// Presence cannot tell a dead peer from one behind a partition, so a trip may be settled while its runner goes on. The
// payment, which is the last step, decides between them: it is either made or refused for good. A partition can therefore
// cancel a trip needlessly, but never leaves half of one. A saga is not isolated: others see a booking that is cancelled
// later. A peer that reaches no other starts no trip.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
)

func main() {
	if err := run(context.Background(), newServices(), os.Stdout); err != nil {
		log.Fatal(err)
	}
}

// run plays the scenario.
func run(ctx context.Context, steps []*Service, out io.Writer) (err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	ann, bob, err := startPair(ctx, steps)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, ann.stop(), bob.stop()) }()
	tell := func(story string, args ...any) {
		fmt.Fprintf(out, story+"\n ", args...)
		for _, s := range steps {
			fmt.Fprintf(out, " %s %v", s.name, s.Bookings())
		}
		fmt.Fprintln(out)
	}
	for _, trip := range []string{"Rome", "Oslo"} { // the second gets no car
		outcome, err := ann.Book(ctx, trip)
		if err != nil {
			return err
		}
		tell("Ann runs the trip to %s: %s.", trip, outcome)
	}

	if err := ann.begin(ctx, "Lima"); err != nil {
		return err
	}
	steps[0].Book("Lima")
	steps[1].Book("Lima")
	tell("Ann has the flight and the hotel for Lima, and her peer dies.")
	// A closed peer is gone at once. After a kill or a power cut, the same happens within 15 s.
	if err := ann.stop(); err != nil {
		return err
	}
	outcome, err := bob.await(ctx, "Lima")
	if err == nil {
		tell("Bob finds the trip abandoned: %s.", outcome)
	}
	return err
}

// peer is an agent with its node, which would be a process of its own.
type peer struct {
	Agent
	app  *app.App
	stop func() error
}

// startPair starts two peers that share a log, and waits until they see each other.
func startPair(ctx context.Context, steps []*Service) (ann, bob *peer, err error) {
	ann, err = start(ctx, "Ann", steps, func(a *app.App) (*app.Doc[Log], error) { return app.Create[Log](ctx, a, "trips") })
	if err != nil {
		return nil, nil, err
	}
	ticket, err := ann.log.Invite(ctx, app.Write)
	if err == nil {
		bob, err = start(ctx, "Bob", steps, func(a *app.App) (*app.Doc[Log], error) { return app.Join[Log](ctx, a, ticket, "trips") })
	}
	if err != nil {
		return nil, nil, errors.Join(err, ann.stop())
	}
	for _, p := range []*peer{ann, bob} {
		for sessions, err := range app.Presences[string](ctx, p.log) {
			if err != nil || len(sessions) == 2 { // the next call repeats an error
				break
			}
		}
	}
	return ann, bob, nil
}

func start(ctx context.Context, name string, steps []*Service, open func(*app.App) (*app.Doc[Log], error)) (*peer, error) {
	a, err := app.Open(ctx, "", app.Options{Network: "saga", Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true})
	if err != nil {
		return nil, err
	}
	doc, err := open(a)
	if err != nil {
		return nil, errors.Join(err, a.Close())
	}
	session, err := app.Enter(ctx, doc, name)
	if err != nil {
		return nil, errors.Join(err, a.Close())
	}
	p := &peer{Agent: Agent{doc, session.ID(), steps}, app: a}
	ctx, cancel := context.WithCancel(ctx)
	supervised := make(chan error)
	go func() { supervised <- p.Supervise(ctx) }()
	p.stop = sync.OnceValue(func() error { cancel(); return errors.Join(<-supervised, a.Close()) })
	return p, nil
}

// await waits until this peer has a trip's outcome.
func (p *peer) await(ctx context.Context, trip string) (Outcome, error) {
	for s, err := range p.log.Watch(ctx) {
		if outcome := s.Value[trip].Outcome; err != nil || outcome != "" {
			return outcome, err
		}
	}
	return "", ctx.Err()
}

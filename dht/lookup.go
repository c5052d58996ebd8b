package dht

import (
	"context"
	"errors"
	"sync"
)

// ErrNotFound means that FindPeer or GetValue finished without a result.
var ErrNotFound = errors.New("not found in the DHT")

// aloneError is ErrNoPeers together with the error of the last attempt to join, for diagnostics.
type aloneError struct{ join error }

func (e *aloneError) Error() string   { return ErrNoPeers.Error() }
func (e *aloneError) Unwrap() []error { return []error{ErrNoPeers, e.join} }

func (d *DHT) noPeers() error {
	if err := d.joinErr.Load(); err != nil && d.alone() {
		return &aloneError{*err}
	}
	return ErrNoPeers
}

// An operation looks something up in one DHT. It calls answer or returns an error. The first answer ends the caller's
// wait, and the operation may go on in the background until the DHT stops.
type operation[T any] func(ctx context.Context, d *DHT, c *core, answer func(T)) error

// lookUp runs an operation in the public DHT, and in the LAN DHT if the first has no peers or finds nothing.
func lookUp[T any](ctx context.Context, d *DHT, op operation[T]) (result T, err error) {
	for _, d := range d.searched(ctx) {
		result, err = lookUpIn(ctx, d, op)
		if !errors.Is(err, ErrNoPeers) && !errors.Is(err, ErrNotFound) {
			break
		}
	}
	return result, err
}

// lookUpIn runs an operation in one DHT, and returns its first answer or its error. Until then the end of ctx cancels
// the operation; afterwards it may finish in the background.
func lookUpIn[T any](ctx context.Context, d *DHT, op operation[T]) (T, error) {
	type outcome struct {
		result T
		err    error
	}
	first := make(chan outcome, 1)
	var once sync.Once
	report := func(o outcome) { once.Do(func() { first <- o }) }
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	go func() {
		defer cancel()
		err := d.admit(running, func(ctx context.Context, c *core) error {
			return op(ctx, d, c, func(result T) { report(outcome{result, ctx.Err()}) })
		})
		report(outcome{err: err})
	}()
	o := <-first
	if o.err != nil && ctx.Err() != nil {
		o.err = ctx.Err()
	}
	return o.result, o.err
}

// admit runs a lookup through the gate and translates its error.
func (d *DHT) admit(ctx context.Context, lookup func(context.Context, *core) error) error {
	d.counts.lookups.Add(1)
	ctx, c, leave, err := d.gate.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	d.awaitJoin(ctx, c)
	err = lookup(ctx, c)
	switch {
	case err != nil && ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, ErrNotFound) && c.RoutingTable().Size() == 0:
		return ErrNoPeers
	}
	return err
}

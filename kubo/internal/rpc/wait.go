package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/exchange"
)

// The pause between two searches for a missing block is a searchShare of the time waited, within these bounds.
const (
	searchPauseMin = time.Second
	searchPauseMax = 30 * time.Second
	searchShare    = 4
)

var errStopping = errors.New("the daemon is stopping")

// await repeats an attempt for as long as it fails for a block that the network lacks: Kubo's clients pin content
// that comes online later.
func (s *server) await(ctx context.Context, c *call, attempt func(context.Context) error) error {
	for began := time.Now(); ; {
		once, cancel := context.WithCancel(ctx) // ends the attempt's sessions
		err := attempt(once)
		cancel()
		if !errors.As(err, new(*exchange.NotFoundError)) {
			return err
		}
		_, _ = io.Copy(io.Discard, c.body) // net/http notices that a client has left only once its body is read
		pause := min(time.Since(began)/searchShare, searchPauseMax)
		if end, ok := ctx.Deadline(); ok {
			pause = min(pause, time.Until(end)/2) // the last search is close to the timeout
		}
		select {
		case <-time.After(max(pause, searchPauseMin)):
		case <-s.stopping:
			return fmt.Errorf("%w: %w", err, errStopping)
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}

// awaitPin is await for the pin of root. After a failure it searches for the missing block alone, and walks the DAG
// again only when that has arrived.
func (s *server) awaitPin(ctx context.Context, c *call, root cid.Cid, pin func() error) error {
	var missing *exchange.NotFoundError
	return s.await(ctx, c, func(ctx context.Context) (err error) {
		if missing != nil {
			search, cancel := context.WithCancel(ctx)
			session := s.node.Session(search)
			session.FetchDAG(root, exchange.FetchOptions{OnDemand: true}) // often only the root has provider records
			_, err = session.Get(search, missing.Cid)
			cancel()
			if err != nil && ctx.Err() != nil {
				return missing // it says more than the search that was cut short
			}
		}
		if err == nil {
			err = pin()
		}
		missing, _ = errors.AsType[*exchange.NotFoundError](err)
		return err
	})
}

// awaitRoots resolves a call's arguments, and waits for the blocks on their paths.
func (s *server) awaitRoots(ctx context.Context, c *call) (roots []cid.Cid, _ error) {
	err := s.await(ctx, c, func(ctx context.Context) (err error) {
		roots, err = s.resolveAll(ctx, s.node.Session(ctx), c.args)
		return err
	})
	return roots, err
}

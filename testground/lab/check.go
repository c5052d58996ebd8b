package lab

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// errorsShown limits how many peers an error names, because hundreds tend to fail for the same reason.
const errorsShown = 5

// Each calls f for all peers at once, and waits. Its error names the first few that failed. A panic or a
// profile names the peer too.
func Each(ctx context.Context, peers []*Peer, f func(context.Context, *Peer) error) error {
	errs := make([]error, len(peers))
	var tasks sync.WaitGroup
	for i, p := range peers {
		tasks.Go(func() {
			p.sim.Do(ctx, func(ctx context.Context) {
				if err := f(ctx, p); err != nil {
					errs[i] = fmt.Errorf("%s: %w", p, err)
				}
			})
		})
	}
	tasks.Wait()
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(errs) > errorsShown {
		errs = append(errs[:errorsShown], fmt.Errorf("and %d more peers", len(errs)-errorsShown))
	}
	return errors.Join(errs...)
}

// Eventually calls check until it returns nil, about a hundred times within the simulated time. Then it
// returns the last error.
func Eventually(ctx context.Context, within time.Duration, check func(context.Context) error) error {
	for end := time.Now().Add(within); ; {
		err := check(ctx)
		if err == nil {
			return nil
		}
		if !time.Now().Before(end) {
			return fmt.Errorf("after %v: %w", within, err)
		}
		if !backoff.Sleep(ctx, max(within/100, time.Millisecond)) {
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// Converge waits until read returns the same value for all peers, and returns that value. It fails if they
// still differ, or read still fails, after the simulated time.
func Converge[T comparable](ctx context.Context, peers []*Peer, within time.Duration, read func(context.Context, *Peer) (T, error)) (value T, err error) {
	if len(peers) == 0 {
		return value, errors.New("converge: no peers")
	}
	err = Eventually(ctx, within, func(ctx context.Context) error {
		var values sync.Map
		err := Each(ctx, peers, func(ctx context.Context, p *Peer) error {
			v, err := read(ctx, p)
			values.Store(p, &v)
			return err
		})
		if err != nil {
			return err
		}

		of := func(p *Peer) T { v, _ := values.Load(p); return *v.(*T) }
		value = of(peers[0])
		if others := slices.DeleteFunc(slices.Clone(peers), func(p *Peer) bool { return of(p) == value }); len(others) > 0 {
			return fmt.Errorf("%d of %d peers differ from %s, which has %.300s; %s has %.300s",
				len(others), len(peers), peers[0], fmt.Sprint(value), others[0], fmt.Sprint(of(others[0])))
		}
		return nil
	})
	return value, err
}

package portmap

import (
	"context"
	"net"
	"sync"

	"github.com/libp2p/go-netroute"
)

// Discover returns the gateway of the default route, by the protocol that answers first. The error is ErrNoGateway.
func Discover(ctx context.Context) (Gateway, error) {
	routes, err := netroute.New()
	if err != nil {
		return nil, ErrNoGateway
	}
	// Any address on the internet selects the default route; Linux refuses the question for 0.0.0.0. Nothing is sent there.
	_, router, _, err := routes.Route(net.IPv4(198, 51, 100, 1))
	if err != nil {
		return nil, ErrNoGateway
	}
	return first(ctx,
		func(ctx context.Context) Gateway { return findPMP(ctx, router) },
		func(ctx context.Context) Gateway { return findUPnP(ctx, router) })
}

// first returns the first gateway that one of the searches finds.
func first(ctx context.Context, searches ...func(context.Context) Gateway) (Gateway, error) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	found := make(chan Gateway, len(searches))
	for _, search := range searches {
		running.Go(func() { found <- search(ctx) })
	}
	for range searches {
		if g := <-found; g != nil {
			return g, nil
		}
	}
	return nil, ErrNoGateway
}

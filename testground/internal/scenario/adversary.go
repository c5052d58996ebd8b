package scenario

import (
	"context"
	"sync"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// adversary is the base of a misbehaving guest: a bare libp2p host and its goroutines.
type adversary struct {
	host  host.Host
	stop  context.CancelFunc
	tasks sync.WaitGroup
}

// start opens the host, and returns a context that lasts until Close.
func (a *adversary) start(ctx context.Context, s sim.Seat) (_ context.Context, err error) {
	a.host, err = libp2p.New(append(s.Options, libp2p.DisableMetrics(), libp2p.DisableRelay())...)
	ctx, a.stop = context.WithCancel(context.WithoutCancel(ctx))
	return ctx, err
}

func (a *adversary) Host() host.Host { return a.host }

func (a *adversary) Close() error {
	a.stop()
	defer a.tasks.Wait()
	return a.host.Close()
}

// serve has f read and write each stream of a protocol, which ends with ctx.
func (a *adversary) serve(ctx context.Context, id protocol.ID, f func(network.Stream)) {
	a.host.SetStreamHandler(id, func(s network.Stream) {
		a.tasks.Go(func() {
			defer s.Reset()
			defer context.AfterFunc(ctx, func() { s.Reset() })()
			f(s)
		})
	})
}

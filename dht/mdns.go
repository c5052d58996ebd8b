package dht

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	manet "github.com/multiformats/go-multiaddr/net"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/dht/internal/mdns"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

const (
	mdnsRetryMin = 5 * time.Second
	mdnsRetryMax = 5 * time.Minute
	// mdnsCallsMax is how many found peers are handled at once. Further ones wait.
	mdnsCallsMax = 256
	// addrPollPeriod is how often the machine's IP addresses are checked for a change.
	addrPollPeriod = 2 * time.Second
)

// RunMDNS announces h by multicast DNS and calls found for each other peer of the same network,
// until ctx ends. found may be called concurrently and should connect, and must return once
// ctx has ended. When the machine changes networks, discovery restarts and stale connections are closed.
//
// Missing multicast support is logged and retried, in case an interface comes up. The only
// error is *[NameError].
func RunMDNS(ctx context.Context, h host.Host, network string, found func(peer.AddrInfo)) error {
	n, err := parseNetwork(network)
	if err != nil {
		return err
	}
	var calls errgroup.Group
	calls.SetLimit(mdnsCallsMax)
	report := func(p peer.AddrInfo) { calls.Go(func() error { found(p); return nil }) }

	ips := currentIPs()
	for attempt := 1; ; attempt++ {
		end, err := announce(h, n.serviceNames(), report)
		again := mdnsRetryMax
		if err != nil {
			slog.Debug("announce on the local network", "network", string(n), "error", err)
			again = retryDelay(attempt, mdnsRetryMin, mdnsRetryMax)
		}
		now, moved := ips.awaitChange(ctx, again, err == nil)
		end()
		if ctx.Err() != nil {
			return calls.Wait()
		}
		if moved {
			now.closeStale(h, ips)
			ips, attempt = now, 0
		}
	}
}

// announce announces a host under each service name, until end is called.
func announce(h host.Host, names []string, found func(peer.AddrInfo)) (end func(), err error) {
	// The machine's addresses are read afresh, since libp2p caches them for a minute.
	addrs, err := manet.ResolveUnspecifiedAddresses(maddr.WithoutTwins(h.Network().ListenAddresses()), nil)
	var ends []func()
	for _, name := range names {
		end, failed := mdns.Start(name, peer.AddrInfo{ID: h.ID(), Addrs: addrs}, found)
		if failed != nil {
			err = errors.Join(err, failed)
			continue
		}
		ends = append(ends, end)
	}

	return func() {
		for _, end := range ends {
			end()
		}
	}, err
}

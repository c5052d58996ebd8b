package dht

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/discovery/mdns"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

const (
	mdnsRetryMin = 5 * time.Second
	mdnsRetryMax = 5 * time.Minute
	// addrPollPeriod is how often the machine's IP addresses are checked for a change.
	addrPollPeriod = 2 * time.Second
)

// RunMDNS announces h by multicast DNS and calls found for each other peer of the same network,
// until ctx ends. found may be called concurrently and should connect. When the machine changes
// networks, discovery restarts and stale connections are closed.
//
// Missing multicast support is logged and retried, in case an interface comes up. The only
// error is *[NameError].
func RunMDNS(ctx context.Context, h host.Host, network string, found func(peer.AddrInfo)) error {
	n, err := parseNetwork(network)
	if err != nil {
		return err
	}
	ips := currentIPs()
	for attempt := 1; ; attempt++ {
		end, err := announce(h, n.serviceNames(), notifee(found))
		again := mdnsRetryMax
		if err != nil {
			slog.Debug("announce on the local network", "network", string(n), "error", err)
			again = retryDelay(attempt, mdnsRetryMin, mdnsRetryMax)
		}
		now, moved := ips.awaitChange(ctx, again, err == nil)
		err = end()
		if ctx.Err() != nil {
			return err
		}
		if moved {
			now.closeStale(h, ips)
			ips, attempt = now, 0
		}
	}
}

// announce announces a host under each service name, until end is called.
func announce(h host.Host, names []string, found mdns.Notifee) (end func() error, err error) {
	var services []mdns.Service
	for _, name := range names {
		s := mdns.NewMdnsService(currentAddrHost{h}, name, found)
		services = append(services, s)
		err = errors.Join(err, s.Start())
	}
	return func() (err error) {
		for _, s := range services {
			err = errors.Join(err, s.Close())
		}
		return err
	}, err
}

type notifee func(peer.AddrInfo)

func (f notifee) HandlePeerFound(p peer.AddrInfo) { f(p) }

// currentAddrHost is a host that reads the machine's interface addresses afresh. libp2p caches them for a minute.
type currentAddrHost struct{ host.Host }

func (h currentAddrHost) Network() network.Network { return currentAddrNetwork{h.Host.Network()} }

type currentAddrNetwork struct{ network.Network }

func (n currentAddrNetwork) InterfaceListenAddresses() ([]ma.Multiaddr, error) {
	listen := maddr.WithoutTwins(n.ListenAddresses()) // browsers do not hear mDNS
	if len(listen) == 0 {
		return nil, nil
	}
	return manet.ResolveUnspecifiedAddresses(listen, nil)
}

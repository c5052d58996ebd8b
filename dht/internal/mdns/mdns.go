// Package mdns announces a peer on the local network and finds the others, by libp2p's use of multicast DNS.
//
// libp2p's own service asks without naming the answers that it has, so every minute each peer answers each other one.
// Here a query lists them (RFC 6762, section 7.1), and only a newcomer answers. cache.go decides, and socket.go sends.
//
// Invariant: a peer is reported once for each answer that is news, however many copies of it arrive.
package mdns

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/zeroconf/v2"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

const (
	domain     = "local"
	addrPrefix = "dnsaddr="
	// nameSize is the least length of an instance's name that libp2p's specification recommends.
	nameSize = 32
	// unusedPort is for the SRV record, which no peer reads.
	unusedPort = 4001
	// The pause between two queries doubles from queryPauseMin to queryPauseMax.
	queryPauseMin = 2 * time.Second
	queryPauseMax = time.Minute
)

// Start announces a peer under a service name, such as "_p2p._udp", and calls found for the other peers of that service,
// until end is called. found may be called concurrently.
func Start(service string, self peer.AddrInfo, found func(peer.AddrInfo)) (end func(), err error) {
	sockets, err := listen()
	if err != nil {
		return nil, err
	}
	responder, err := announce(service, self)
	if err != nil {
		sockets.close()
		return nil, err
	}

	ctx, cancel := context.WithCancel(context.Background())
	known := newCache(service)
	var running sync.WaitGroup
	running.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			sockets.send(known.query(time.Now()))
			backoff.Sleep(ctx, backoff.Delay(queryPauseMin, queryPauseMax, n))
		}
	})
	for _, s := range sockets {
		running.Go(func() {
			for packet := range s.packets() {
				for _, p := range known.take(time.Now(), packet) {
					if p.ID != self.ID {
						found(p)
					}
				}
			}
		})
	}

	return func() {
		cancel()
		responder.Shutdown()
		sockets.close()
		running.Wait()
	}, nil
}

// announce starts to answer the queries for a service.
func announce(service string, self peer.AddrInfo) (*zeroconf.Server, error) {
	var texts, ips []string
	hasFamily := make(map[int]bool) // other programs want an address record, and one of each family is enough
	for _, a := range self.Addrs {
		ip, err := manet.ToIP(a)
		if err != nil {
			continue
		}
		if family := a[0].Code(); !hasFamily[family] {
			hasFamily[family], ips = true, append(ips, ip.String())
		}

		isForBrowsers := maddr.IsBrowser(a) || maddr.Has(a, ma.P_WS) || maddr.Has(a, ma.P_WSS) // which do not hear mDNS
		if !isForBrowsers && !maddr.IsRelayed(a) {
			texts = append(texts, fmt.Sprintf("%s%s/p2p/%s", addrPrefix, a, self.ID))
		}
	}
	if len(ips) == 0 {
		return nil, errors.New("announce by mDNS: the node listens on no IP address")
	}

	name := strings.ToLower(rand.Text() + rand.Text())[:nameSize]
	responder, err := zeroconf.RegisterProxy(name, service, domain, unusedPort, name, ips, texts, nil)
	if err != nil {
		return nil, fmt.Errorf("announce by mDNS: %w", err)
	}
	return responder, nil
}

package ticketaddr

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
)

// ErrNoBrowsers means that neither a host nor a relay that carries its content has a WebTransport address.
var ErrNoBrowsers = errors.New("neither this node nor its relay listens for browsers by WebTransport")

// BrowserRoute is a ticket's way for browsers.
type BrowserRoute struct {
	Addrs   []ma.Multiaddr // the ticket's addresses, with the WebTransport ones at the end
	Expires time.Time      // when the first of those stops working
	Relay   peer.ID        // the relay that one of them leads through, or ""
	Route
}

// ForBrowsers adds WebTransport to the addresses of one of this host's tickets. Such addresses are long, so it adds the host's
// best one, and that of a relay only if the former is not open to the internet. Browsers punch no holes, so a limited relay
// is of no use. The error is ErrNoBrowsers.
func (p *Planner) ForBrowsers(addrs []ma.Multiaddr, internet bool) (BrowserRoute, error) {
	f := p.facts()
	addrs = maddr.WithoutTwins(addrs)

	// beside holds, for each added address, the ticket's address at the same host. The route is judged by those.
	var r BrowserRoute
	var added, beside []ma.Multiaddr
	own := slices.Concat(p.o.Addrs(internet), p.o.Relays.Local())
	if a, known := webTransportAt(slices.DeleteFunc(slices.Clone(addrs), maddr.IsRelayed), own); a != nil {
		added, beside = append(added, a), append(beside, known)
	}
	for _, relay := range ticket.RelaysOf(addrs) {
		if f.judge(beside).Works == ticket.Anywhere || r.Relay != "" || !slices.Contains(f.carriers, relay.ID) {
			continue
		}
		circuit := ma.StringCast("/p2p/" + relay.ID.String() + "/p2p-circuit")
		if a, known := webTransportAt(relay.Addrs, p.o.Host.Peerstore().Addrs(relay.ID)); a != nil {
			added, beside, r.Relay = append(added, slices.Concat(a, circuit)), append(beside, slices.Concat(known, circuit)), relay.ID
		}
	}
	if len(added) == 0 {
		return r, ErrNoBrowsers
	}

	// The route lasts until the first of the added addresses expires.
	for _, a := range added {
		expires, err := p.expiry(a)
		if err != nil {
			return r, err
		}
		if r.Expires.IsZero() || expires.Before(r.Expires) {
			r.Expires = expires
		}
	}

	// The added addresses go last, and displace others if the ticket is full.
	addrs = slices.DeleteFunc(addrs, func(a ma.Multiaddr) bool { return ma.Contains(added, a) })
	r.Addrs = append(addrs[:min(len(addrs), ticket.AddrsMax-len(added))], added...)
	r.Route = f.judge(beside)
	return r, nil
}

// webTransportAt picks the direct WebTransport address among offered that lies at the first possible one of a ticket's
// addresses, and returns that too. The same port is better than only the same host, and IPv4 is better than IPv6, which
// many browsers lack.
func webTransportAt(known, offered []ma.Multiaddr) (found, at ma.Multiaddr) {
	offered = ma.FilterAddrs(offered, func(a ma.Multiaddr) bool {
		return maddr.Has(a, ma.P_WEBTRANSPORT) && maddr.Has(a, ma.P_CERTHASH) && !maddr.IsRelayed(a)
	})
	known = slices.Concat(slices.DeleteFunc(slices.Clone(known), isIP6), ma.FilterAddrs(known, isIP6))

	for _, k := range known {
		if i := slices.IndexFunc(offered, func(a ma.Multiaddr) bool { return maddr.Twin(a).Equal(k) }); i >= 0 {
			return offered[i], k
		}
	}
	for _, k := range known {
		if i := slices.IndexFunc(offered, func(a ma.Multiaddr) bool { return a[0].Equal(&k[0]) }); i >= 0 {
			return offered[i], k
		}
	}
	return nil, nil
}

// expiry returns when the certificates in a WebTransport address of the host or its relay go out of use.
func (p *Planner) expiry(a ma.Multiaddr) (time.Time, error) {
	owner := p.o.Host.ID()
	if maddr.IsRelayed(a) {
		owner = maddr.RelayID(a)
	}
	key := p.o.Host.Peerstore().PubKey(owner)
	if key == nil {
		return time.Time{}, fmt.Errorf("date the certificates of %s: its key is unknown", owner)
	}
	return p2phost.CertsExpire(key, time.Now())
}

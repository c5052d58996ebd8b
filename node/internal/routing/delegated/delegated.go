// Package delegated is the node's HTTP client for content: it asks delegated routers for providers, peers and IPNS
// records, and fetches blocks from providers that are trustless gateways.
//
// The operator names the routers. All that they return is a stranger's word: addresses pass [provideraddr.Rules], and responses
// are bounded.
//
// Sources: https://specs.ipfs.tech/routing/http-routing-v1/, https://specs.ipfs.tech/http-gateways/trustless-gateway/.
//
// The client in boxo's routing/http (v0.43) drops a whole record for one unknown address, decodes peer IDs and
// addresses before their length can be checked, and omits Retry-After from its errors. So Router has its own.
//
// Invariant: no request names a CID that Options.Withholds, and no connection to a provider goes to an address that
// the rules refuse.
package delegated

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/provideraddr"
)

const (
	// connectTime is for one TCP or TLS handshake.
	connectTime = 10 * time.Second
	// headerSizeMax bounds the head of a response, in bytes.
	headerSizeMax = 32 << 10
	// requestsMax is how many requests one server gets at a time.
	requestsMax = 16
	// downloadsMax is how many blocks are downloaded at a time from all providers, which bounds their memory.
	downloadsMax = 64
)

// ErrWithheld means that a CID must not be named to a router or an HTTP provider.
var ErrWithheld = errors.New("the CID is not sent over HTTP")

// Options configure a Client. The zero value has no routers, and dials public providers.
type Options struct {
	// Routers are the URLs of delegated routers, as provideraddr.ParseRouter returns them.
	Routers []*url.URL
	// Rules say which addresses of providers are dialled.
	Rules provideraddr.Rules
	// Withholds reports whether a CID is private or denied. Default: none is.
	Withholds func(cid.Cid) bool
	// Banned reports whether a provider is ignored. Default: none is.
	Banned func(peer.ID) bool
	// Logger is told of servers that are backed off. Default: discarded.
	Logger *slog.Logger

	// Dial, Resolve and TLS replace the system's dialer, resolver and roots of trust.
	Dial    func(ctx context.Context, network, addr string) (net.Conn, error)
	Resolve func(ctx context.Context, network, host string) ([]netip.Addr, error)
	TLS     *tls.Config
}

// Stats holds counters since New.
type Stats struct {
	Lookups        uint64 `json:"lookups"`         // requests to routers
	LookupsFailed  uint64 `json:"lookups_failed"`  // of these, the failed ones
	Blocks         uint64 `json:"blocks"`          // verified blocks from HTTP providers
	Bytes          uint64 `json:"bytes"`           // their size
	BlocksFailed   uint64 `json:"blocks_failed"`   // requests that failed by a provider's fault
	BlocksCorrupt  uint64 `json:"blocks_corrupt"`  // of these, those with the wrong bytes
	RefusedAddress uint64 `json:"refused_address"` // addresses of providers that the rules refused
}

// Client talks to routers and HTTP providers. It is safe for concurrent use.
type Client struct {
	o         Options
	routers   []*Router
	toRouters *http.Client
	toWeb     *http.Client
	pools     []*http.Transport
	servers   servers // providers
	recorded  addrCache
	downloads chan struct{} // a token for each
	paused    atomic.Bool

	lookups, lookupsFailed, blocks, bytes, failed, corrupt, refused atomic.Uint64
}

// New returns a client, which contacts no server until it is asked to.
func New(o Options) *Client {
	if o.Withholds == nil {
		o.Withholds = func(cid.Cid) bool { return false }
	}
	if o.Banned == nil {
		o.Banned = func(peer.ID) bool { return false }
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Dial == nil {
		o.Dial = (&net.Dialer{Timeout: connectTime}).DialContext
	}
	if o.Resolve == nil {
		o.Resolve = net.DefaultResolver.LookupNetIP
	}
	c := &Client{o: o, downloads: make(chan struct{}, downloadsMax)}
	c.recorded, _ = lru.New[string, netip.Addr](serversMax) // it fails only without a size
	direct := c.transport(o.Dial)
	direct.Proxy = http.ProxyFromEnvironment
	// A router's redirect could lead anywhere, so it counts as a failure.
	c.toRouters = &http.Client{Transport: pausable{c, direct}, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	// Providers get no proxy, which would resolve their names beyond the reach of the rules.
	web := byScheme{"http": c.transport(c.dialer(o.Rules.Lists)), "https": c.transport(c.dialer(o.Rules.PermitsIP))}
	c.toWeb = &http.Client{Transport: pausable{c, web}, CheckRedirect: checkRedirect}
	for _, u := range o.Routers {
		c.routers = append(c.routers, &Router{c: c, base: u, server: newServer()})
	}
	return c
}

func (c *Client) transport(dial func(context.Context, string, string) (net.Conn, error)) *http.Transport {
	t := &http.Transport{DialContext: dial, TLSClientConfig: c.o.TLS.Clone(), ForceAttemptHTTP2: true, TLSHandshakeTimeout: connectTime,
		MaxResponseHeaderBytes: headerSizeMax, MaxIdleConns: 2 * downloadsMax, MaxIdleConnsPerHost: requestsMax, IdleConnTimeout: time.Minute}
	c.pools = append(c.pools, t)
	return t
}

// Close ends the idle connections.
func (c *Client) Close() error {
	for _, t := range c.pools {
		t.CloseIdleConnections()
	}
	return nil
}

// Routers returns the configured routers.
func (c *Client) Routers() []*Router { return c.routers }

// Stats returns the counters.
func (c *Client) Stats() Stats {
	return Stats{c.lookups.Load(), c.lookupsFailed.Load(), c.blocks.Load(), c.bytes.Load(), c.failed.Load(), c.corrupt.Load(), c.refused.Load()}
}

// byScheme has a transport for each scheme, since their rules differ.
type byScheme map[string]*http.Transport

func (b byScheme) RoundTrip(r *http.Request) (*http.Response, error) {
	if t := b[r.URL.Scheme]; t != nil {
		return t.RoundTrip(r)
	}
	return nil, fmt.Errorf("unsupported scheme %.20q", r.URL.Scheme)
}

// Package routingapi serves the delegated routing API, /routing/v1: providers, peers and IPNS records, for clients such
// as browsers that run no DHT. The wire format is that of boxo's server; this package adds limits and CORS.
//
// Source: https://specs.ipfs.tech/routing/http-routing-v1/.
//
// Invariant: a client's answers are those of a stranger. They reveal no ticket and no private block.
package routingapi

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/boxo/ipns"
	"github.com/ipfs/boxo/routing/http/server"
	"github.com/ipfs/boxo/routing/http/types"
	results "github.com/ipfs/boxo/routing/http/types/iter"
	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// lookupsMax is how many requests are answered at a time. Each costs a DHT lookup.
	lookupsMax = 32
	// lookupTime is below the time after which clients give up, so that they get what was found.
	lookupTime = 25 * time.Second
	// recordsMax is the specification's advice for one answer.
	recordsMax = 100
	// keySizeMax bounds the CID or name in a path, in bytes.
	keySizeMax = 256
)

// New returns the handler of /routing/v1/. shows reports whether clients may learn an address.
func New(n *node.Node, shows func(ma.Multiaddr) bool) http.Handler {
	n = n.Public()
	return &handler{node: n, lookups: make(chan struct{}, lookupsMax), next: server.Handler(router{n, shows},
		server.WithRoutingTimeout(lookupTime), server.WithRecordsLimit(recordsMax), server.WithStreamingRecordsLimit(recordsMax),
		server.WithPrometheusRegistry(prometheus.NewRegistry()))}
}

type handler struct {
	node    *node.Node
	next    http.Handler
	lookups chan struct{} // a token for each
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Access-Control-Allow-Origin", "*")
	w.Header().Set("Access-Control-Allow-Methods", "GET, PUT, OPTIONS")
	w.Header().Set("Access-Control-Allow-Headers", "Content-Type")

	// A slow client must not keep its token. A writer without deadlines has no connection to hold.
	deadline, control := time.Now().Add(2*lookupTime), http.NewResponseController(w)
	_, _ = control.SetWriteDeadline(deadline), control.SetReadDeadline(deadline)

	// Requests that need no lookup are answered first, and take no token.
	kind, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/routing/v1/"), "/")
	switch {
	case r.Method == http.MethodOptions:
		w.WriteHeader(http.StatusNoContent)
		return
	case !slices.Contains([]string{"providers", "peers", "ipns"}, kind), r.Method == http.MethodPut && kind != "ipns":
		http.Error(w, "this router finds providers and peers, and gets and puts IPNS records", http.StatusNotImplemented)
		return
	case len(key) > keySizeMax:
		http.Error(w, "the CID or name is too long", http.StatusBadRequest)
		return
	}
	if err := h.denial(kind, key); err != nil {
		http.Error(w, err.Error(), http.StatusGone)
		return
	}

	// A request beyond lookupsMax is refused instead of queued.
	select {
	case h.lookups <- struct{}{}:
		defer func() { <-h.lookups }()
		h.next.ServeHTTP(w, r)
	default:
		w.Header().Set("Retry-After", "1")
		http.Error(w, "too many lookups at once: try again", http.StatusTooManyRequests)
	}
}

// denial returns an error if a denylist of the node refuses the CID or name.
func (h *handler) denial(kind, key string) error {
	if c, err := cid.Decode(key); err == nil && kind == "providers" {
		return h.node.CheckPath(unixfs.Path{Root: c})
	}
	if kind == "ipns" {
		return h.node.CheckName(key, "")
	}
	return nil
}

// router adapts the node to boxo's server. A failed lookup is reported as one without results.
type router struct {
	node  *node.Node
	shows func(ma.Multiaddr) bool
}

func (r router) FindProviders(ctx context.Context, c cid.Cid, _ int) (results.ResultIter[types.Record], error) {
	next, stop := iter.Pull2(r.node.FindProviders(ctx, c))
	return &stream{stop: stop, next: func() (types.Record, bool) {
		p, err, more := next()
		return r.recordOf(p), more && err == nil
	}}, nil
}

func (r router) FindPeers(ctx context.Context, id peer.ID, _ int) (results.ResultIter[*types.PeerRecord], error) {
	p, err := adapter.Of(r.node).LocatePeer(ctx, id)
	if err != nil {
		return nil, routing.ErrNotFound
	}
	return results.ToResultIter(results.FromSlice([]*types.PeerRecord{r.recordOf(p)})), nil
}

func (r router) recordOf(p peer.AddrInfo) *types.PeerRecord {
	record := &types.PeerRecord{Schema: types.SchemaPeer, ID: &p.ID}
	for _, a := range p.Addrs {
		if r.shows(a) {
			record.Addrs = append(record.Addrs, types.Multiaddr{Multiaddr: a})
		}
	}
	return record
}

func (r router) GetIPNS(ctx context.Context, name ipns.Name) (*ipns.Record, error) {
	found, err := adapter.Of(r.node).LookupName(ctx, name.String(), node.ResolveOptions{})
	if err != nil {
		return nil, routing.ErrNotFound
	}
	return ipns.UnmarshalRecord(found.Data)
}

func (r router) PutIPNS(ctx context.Context, name ipns.Name, record *ipns.Record) error {
	data, err := ipns.MarshalRecord(record)
	if err != nil {
		return err
	}
	put, err := adapter.Of(r.node).PutNameRecord(ctx, name.String(), data)
	if err == nil && put.Pending {
		err = errors.New("put name record: no peer has taken it")
	}
	return err
}

//lint:ignore SA1019 boxo's interface still has this method.
func (router) ProvideBitswap(context.Context, *server.BitswapWriteProvideRequest) (time.Duration, error) {
	return 0, routing.ErrNotSupported
}

func (router) GetClosestPeers(context.Context, cid.Cid) (results.ResultIter[*types.PeerRecord], error) {
	return nil, routing.ErrNotSupported
}

// stream adapts a running search to boxo's iterator.
type stream struct {
	next func() (types.Record, bool)
	stop func()
	last types.Record
}

func (s *stream) Next() (more bool) {
	s.last, more = s.next()
	return more
}

func (s *stream) Val() results.Result[types.Record] { return results.Result[types.Record]{Val: s.last} }

func (s *stream) Close() error {
	s.stop()
	return nil
}

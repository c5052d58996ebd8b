package delegated

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/provideraddr"
)

const (
	// lookupTime limits a request to a router, which may stream the results of its own DHT lookup.
	lookupTime = 30 * time.Second
	// A router's answer is read up to answerSizeMax bytes and recordsMax usable records, with addrsMax addresses each.
	answerSizeMax = 1 << 20
	recordsMax    = 100
	addrsMax      = 32
	// textSizeMax bounds a peer ID or an address in bytes: decoding base58 takes quadratic time.
	textSizeMax = 512
	// nameSizeMax is the IPNS specification's limit of a record, in bytes.
	nameSizeMax = 10 << 10

	userAgent       = "p2pnode"
	typeNDJSON      = "application/x-ndjson"
	typeIPNS        = "application/vnd.ipfs.ipns-record"
	protocolBitswap = "transport-bitswap"
	protocolHTTP    = "transport-ipfs-gateway-http"
	// protocolFilter asks for usable records only (IPIP-484). Those from a DHT name no protocol, and count as unknown.
	protocolFilter = "?filter-protocols=unknown," + protocolBitswap + "," + protocolHTTP
)

// errEnough ends the reading of an answer whose reader has stopped.
var errEnough = errors.New("no more records are wanted")

// Router is one delegated router.
type Router struct {
	c      *Client
	base   *url.URL
	server *server
}

// FindProviders yields the providers of a CID with their permitted addresses. An error comes last.
func (r *Router) FindProviders(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	if r.c.o.Withholds(c) {
		return func(yield func(peer.AddrInfo, error) bool) { yield(peer.AddrInfo{}, ErrWithheld) }
	}
	return r.records(ctx, "providers/"+cid.NewCidV1(c.Type(), c.Hash()).String())
}

// FindPeer yields the records of a peer. An error comes last.
func (r *Router) FindPeer(ctx context.Context, id peer.ID) iter.Seq2[peer.AddrInfo, error] {
	return func(yield func(peer.AddrInfo, error) bool) {
		r.records(ctx, "peers/"+peer.ToCid(id).String())(func(p peer.AddrInfo, err error) bool {
			if err == nil && p.ID != id {
				return true
			}
			return yield(p, err)
		})
	}
}

// record is a peer as a router describes it.
type record struct {
	Schema, ID string
	Addrs      []string
	Protocols  []string
	Protocol   string // of the older schema "bitswap"
}

func (r *Router) records(ctx context.Context, path string) iter.Seq2[peer.AddrInfo, error] {
	return func(yield func(peer.AddrInfo, error) bool) {
		header := http.Header{"Accept": {typeNDJSON + ", application/json"}}
		err := r.do(ctx, http.MethodGet, path+protocolFilter, header, nil, func(kind string, body io.Reader) error {
			count := 0
			return eachRecord(kind, body, func(raw json.RawMessage) bool {
				p, ok := r.c.peerOf(raw)
				if !ok {
					return true
				}
				count++
				return yield(p, nil) && count < recordsMax
			})
		})
		if err != nil && !errors.Is(err, routing.ErrNotFound) {
			yield(peer.AddrInfo{}, err)
		}
	}
}

// eachRecord visits the records of an answer as they arrive, until visit returns false.
func eachRecord(kind string, body io.Reader, visit func(json.RawMessage) bool) error {
	in := json.NewDecoder(io.LimitReader(body, answerSizeMax))
	if kind != typeNDJSON {
		var all struct{ Providers, Peers []json.RawMessage }
		err := in.Decode(&all)
		for _, raw := range append(all.Providers, all.Peers...) {
			if !visit(raw) {
				return errEnough
			}
		}
		return err
	}
	for {
		var raw json.RawMessage
		if err := in.Decode(&raw); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if !visit(raw) {
			return errEnough
		}
	}
}

// peerOf returns the peer of a record, unless that is of no use: malformed, banned, or only for other protocols.
func (c *Client) peerOf(raw json.RawMessage) (p peer.AddrInfo, ok bool) {
	var r record
	if json.Unmarshal(raw, &r) != nil || len(r.ID) > textSizeMax {
		return p, false
	}
	if r.Schema != "peer" && r.Schema != "bitswap" {
		return p, false
	}
	id, err := peer.Decode(r.ID)
	if err != nil || c.o.Banned(id) {
		return p, false
	}

	// A record that names no protocol may speak any.
	speaks := func(protocol string) bool {
		unknown := len(r.Protocols) == 0 && r.Protocol == ""
		return unknown || r.Protocol == protocol || slices.Contains(r.Protocols, protocol)
	}

	// Keep the permitted addresses whose protocol the peer speaks: HTTP for a web address, and bitswap for any other.
	p.ID = id
	for _, text := range r.Addrs {
		if len(text) > textSizeMax || len(p.Addrs) == addrsMax {
			continue
		}
		a, err := ma.NewMultiaddr(text)
		needed := protocolBitswap
		if provideraddr.Origin(a) != "" {
			needed = protocolHTTP
		}
		switch {
		case err != nil || !speaks(needed):
		case c.o.Rules.Permits(a):
			p.Addrs = append(p.Addrs, a)
		default:
			c.refused.Add(1)
		}
	}

	// A peer without addresses may still be found by its ID, but only for bitswap.
	if len(r.Addrs) == 0 {
		return p, speaks(protocolBitswap)
	}
	return p, len(p.Addrs) > 0
}

// GetValue returns the IPNS record under a DHT key, unverified. The error is routing.ErrNotFound if there is none.
func (r *Router) GetValue(ctx context.Context, key string) (value []byte, err error) {
	path, err := namePath(key)
	if err != nil {
		return nil, err
	}
	err = r.do(ctx, http.MethodGet, path, http.Header{"Accept": {typeIPNS}}, nil, func(kind string, body io.Reader) (err error) {
		if kind != typeIPNS { // the answer for an unknown name is text
			return routing.ErrNotFound
		}
		value, err = io.ReadAll(io.LimitReader(body, nameSizeMax+1))
		if len(value) > nameSizeMax {
			value, err = nil, fmt.Errorf("the record is larger than %d bytes", nameSizeMax)
		}
		return err
	})
	return value, err
}

// PutValue publishes an IPNS record under its DHT key.
func (r *Router) PutValue(ctx context.Context, key string, value []byte) error {
	path, err := namePath(key)
	if err != nil {
		return err
	}
	return r.do(ctx, http.MethodPut, path, http.Header{"Content-Type": {typeIPNS}}, value, func(string, io.Reader) error { return nil })
}

func namePath(key string) (string, error) {
	name, ok := strings.CutPrefix(key, "/ipns/")
	id, err := peer.IDFromBytes([]byte(name))
	if !ok || err != nil {
		return "", routing.ErrNotSupported
	}
	return "ipns/" + peer.ToCid(id).String(), nil
}

// do sends a request, and passes the media type and the body of a successful answer to read.
func (r *Router) do(ctx context.Context, method, path string, header http.Header, body []byte, read func(string, io.Reader) error) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("ask router %s: %w", r.base.Host, err)
		}
	}()

	leave, err := r.server.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	r.c.lookups.Add(1)

	limited, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	request, err := http.NewRequestWithContext(limited, method, r.base.String()+"/routing/v1/"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header = header
	header.Set("User-Agent", userAgent)
	response, err := r.c.toRouters.Do(request)
	if err != nil {
		return r.backOff(ctx, errors.Unwrap(err)) // without the URL
	}
	defer response.Body.Close()

	// Only a failure of the router itself starts a backoff. A missing record or a refusal of this one request does not.
	switch code := response.StatusCode; {
	case code == http.StatusNotFound || code == http.StatusGone || code == http.StatusNotImplemented:
		return routing.ErrNotFound
	case code/100 == 2:
	case code == http.StatusBadRequest, code == http.StatusUnprocessableEntity,
		method == http.MethodPut: // an indexer takes no names, and still finds providers
		r.c.lookupsFailed.Add(1)
		return statusOf(response)
	default:
		return r.backOff(ctx, statusOf(response))
	}

	kind, _, _ := mime.ParseMediaType(response.Header.Get("Content-Type")) // read copes with any
	switch err := read(kind, response.Body); {
	case err == nil, err == errEnough, limited.Err() != nil && kind == typeNDJSON: // a stream may outlast the lookup
		r.server.succeed()
		return nil
	case err == routing.ErrNotFound:
		return err
	default:
		return r.backOff(ctx, err)
	}
}

// backOff backs the router off, unless the caller has given up, and returns err.
func (r *Router) backOff(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return err
	}
	r.c.lookupsFailed.Add(1)
	if r.server.fail(err) {
		r.c.o.Logger.Warn("backing off a delegated router", "router", r.base.Host, "err", err)
	}
	return err
}

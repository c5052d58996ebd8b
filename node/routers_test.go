package node_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// web is a router and an HTTP provider on loopback, which records the CIDs that it is asked about.
type web struct {
	url string

	mu       sync.Mutex
	heard    map[string]int                 // by multihash
	provider []string                       // addresses, for every CID
	peer     []string                       // addresses, for every peer
	fails    func(http.ResponseWriter) bool // may answer a request for a block
}

// newWeb serves the blocks of a node under its peer ID. If it lies, it serves other bytes.
func newWeb(t *testing.T, owner *node.Node, lies bool) *web {
	w := &web{heard: make(map[string]int)}
	s := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		c, _ := cid.Decode(path.Base(r.URL.Path))
		w.mu.Lock()
		defer w.mu.Unlock()
		w.heard[string(c.Hash())]++
		record := map[string]any{"Schema": "peer", "ID": owner.ID().String(), "Addrs": w.peer}
		switch path.Dir(r.URL.Path) {
		case "/routing/v1/providers":
			record["Addrs"] = w.provider
			json.NewEncoder(out).Encode(map[string]any{"Providers": []any{record}})
		case "/routing/v1/peers":
			json.NewEncoder(out).Encode(map[string]any{"Peers": []any{record}})
		default:
			if w.fails != nil && w.fails(out) {
				return
			}
			if b, err := owner.Local().Get(r.Context(), c); err != nil {
				http.NotFound(out, r)
			} else if out.Write(b.RawData()); lies {
				out.Write([]byte("!"))
			}
		}
	}))
	t.Cleanup(s.Close)
	w.url = s.URL
	w.lists("/ip4/127.0.0.1/tcp/" + s.URL[strings.LastIndex(s.URL, ":")+1:] + "/http")
	return w
}

func (w *web) lists(addrs ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.provider = addrs
}

func (w *web) hasHeard(c cid.Cid) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.heard[string(c.Hash())] > 0
}

func (w *web) options() node.Options {
	return node.Options{Routers: []string{w.url}, HTTPRetrieval: true, ProviderSubnets: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}}
}

func TestHTTPRetrieval(t *testing.T) {
	t.Parallel()
	ctx, owner := t.Context(), online(t, node.Options{Offline: true})
	a := owner.NewAdd(node.AddOptions{})
	for i := range 300 {
		must.Get(a.File(ctx, fmt.Sprintf("%d/%d", i%7, i), bytes.NewReader(fmt.Append(nil, i)), 0, time.Time{}))
	}
	film := must.Get(a.File(ctx, "film", bytes.NewReader(randomBytes(1, 5<<20)), 0, time.Time{})).Cid
	root := must.Get(a.Commit(ctx, nil)).Cid
	liar, w := newWeb(t, owner, true), newWeb(t, owner, false)
	w.lists(liar.provider[0], w.provider[0])

	n := online(t, w.options())
	if !bytes.Equal(read(t, ctx, n, film), randomBytes(1, 5<<20)) {
		t.Error("the file differs")
	}
	must.Get(n.Pin(ctx, unixfs.Path{Root: root}, "", nil))
	if s := n.Stats().Delegated; s.BlocksCorrupt != 1 || s.Blocks < 300 || s.Lookups > 20 {
		t.Errorf("want one request to the liar, and no lookup for each block: %+v", s)
	}
	absent := must.Get(block.New([]byte("absent"), block.Prefix{Codec: cid.Raw})).Cid()
	if _, err := n.Session(ctx).Get(ctx, absent); !errors.Is(err, block.ErrNotFound) {
		t.Errorf("a block that the provider lacks: %v", err)
	}
}

func TestFailingHTTPProvider(t *testing.T) {
	t.Parallel()
	owner := online(t, node.Options{Offline: true})
	a := owner.NewAdd(node.AddOptions{})
	for i := range 80 {
		must.Get(a.File(t.Context(), fmt.Sprint(i), strings.NewReader(fmt.Sprint(i)), 0, time.Time{}))
	}
	root := must.Get(a.Commit(t.Context(), nil)).Cid
	for name, x := range map[string]struct {
		first, last, status int // these requests get the status; 200 with a broken body
		retryAfter, want    string
	}{
		"one 502":    {20, 20, 502, "", ""},
		"one reset":  {20, 20, 200, "", ""},
		"rate limit": {1, 2, 429, "1", ""},
		"outage":     {20, 1000, 503, "120", "status 503"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, requests := newWeb(t, owner, false), 0
			w.fails = func(out http.ResponseWriter) bool {
				if requests++; requests < x.first || requests > x.last {
					return false
				}
				out.Header().Set("Retry-After", x.retryAfter)
				out.Header().Set("Content-Length", "1")
				out.WriteHeader(x.status)
				return true
			}
			n := online(t, w.options())
			_, err := n.Pin(t.Context(), unixfs.Path{Root: root}, "", nil)
			if (err == nil) != (x.want == "") || err != nil && (!strings.Contains(err.Error(), w.url) || !strings.Contains(err.Error(), x.want)) {
				t.Errorf("got the error %v, want %q", err, x.want)
			}
			if s := n.Stats().Delegated; s.Lookups > 5 || s.BlocksFailed == 0 {
				t.Errorf("want a failure and few lookups: %+v", s)
			}
		})
	}
}

func TestHTTPProvidersNeedBothSettings(t *testing.T) {
	t.Parallel()
	owner := online(t, node.Options{Offline: true})
	c := must.Get(owner.Add(t.Context(), strings.NewReader("text"), node.AddOptions{})).Cid
	for name, change := range map[string]func(*node.Options){
		"no subnet":    func(o *node.Options) { o.ProviderSubnets = nil },
		"no retrieval": func(o *node.Options) { o.HTTPRetrieval = false },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			router, provider := newWeb(t, owner, false), newWeb(t, owner, false)
			router.lists(provider.provider...)
			o := router.options()
			change(&o)
			if _, err := online(t, o).Session(t.Context()).Get(t.Context(), c); !errors.Is(err, block.ErrNotFound) || provider.hasHeard(c) || !router.hasHeard(c) {
				t.Errorf("error %v; the provider was asked: %t", err, provider.hasHeard(c))
			}
		})
	}
}

func TestStaleProviderIsLookedUp(t *testing.T) {
	t.Parallel()
	for _, by := range []string{"router", "dht"} {
		t.Run(by, func(t *testing.T) {
			t.Parallel()
			ctx, hub := t.Context(), online(t, node.Options{})
			owner := online(t, node.Options{Bootstrap: hub.Addrs()})
			c := must.Get(owner.Add(ctx, strings.NewReader("text"), node.AddOptions{NoPin: true})).Cid
			w := newWeb(t, owner, false)
			w.lists(strings.Split(hub.Addrs()[0], "/p2p/")[0]) // another peer has that address now
			o := w.options()
			if by == "router" {
				w.peer = []string{strings.Split(owner.Addrs()[0], "/p2p/")[0]}
			} else {
				o.Bootstrap = hub.Addrs()
			}
			if _, err := online(t, o).Session(ctx).Get(ctx, c); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestPrivateCIDsStayOffHTTP(t *testing.T) {
	t.Parallel()
	for name, legacy := range map[string]bool{"ticket": false, "legacy": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, owner := t.Context(), online(t, node.Options{})
			var root cid.Cid
			if legacy {
				root = must.Get(owner.AddWithLegacyTicket(ctx, randomBytes(2, 3<<20)))
			} else {
				root = parsed(t, shared(t, owner, randomBytes(2, 3<<20), node.ShareOptions{})).Root
			}
			public := must.Get(owner.Add(ctx, strings.NewReader("public"), node.AddOptions{})).Cid
			mirror := online(t, node.Options{Offline: true}) // it would serve the private blocks too
			must.Get(mirror.Add(ctx, strings.NewReader("public"), node.AddOptions{}))
			must.Get(mirror.Add(ctx, bytes.NewReader(randomBytes(2, 3<<20)), node.AddOptions{}))
			w := newWeb(t, mirror, false)
			n := online(t, w.options())
			must.Get(n.OpenTicket(ctx, must.Get(owner.Ticket(ctx, root))))
			s := n.Session(ctx)
			private := []cid.Cid{root}
			for _, l := range must.Get(codec.Links(must.Get(s.Get(ctx, root)))) {
				private = append(private, l.Cid)
			}
			attachment := must.Get(owner.Attach(ctx, strings.NewReader("text"), ""))
			owner.Close()
			must.Get(n.Session(ctx).Get(ctx, public)) // HTTP works

			var tries sync.WaitGroup
			tries.Go(func() { _ = n.ExportCAR(ctx, unixfs.Path{Root: root}, io.Discard) })
			tries.Go(func() { _, _ = s.Get(ctx, private[1]) })
			tries.Go(func() {
				if a, err := n.OpenAttachment(ctx, attachment); err == nil {
					t.Error("the attachment was opened", a.Close())
				}
			})
			// The public view asks for any CID that its caller has, unless that CID alone opens the content.
			named, views := private, []*node.Node{n}
			if legacy { // its parts have no labels, and are known only through its root
				named = []cid.Cid{root}
				views = append(views, n.Public())
			}
			for _, c := range named {
				for _, n := range views {
					tries.Go(func() { _, _ = n.Session(ctx).Get(ctx, c) })
					tries.Go(func() {
						for range n.FindProviders(ctx, c) {
						}
					})
				}
			}
			tries.Wait()
			for _, c := range append(private, attachment.Root) {
				if w.hasHeard(c) {
					t.Errorf("%s was sent over HTTP", c)
				}
			}
		})
	}
}

func TestPublicReadTakesSharedBytesFromAnHTTPProvider(t *testing.T) {
	t.Parallel()
	mirror := online(t, node.Options{Offline: true})
	licence := addText(t, mirror, "licence", node.AddOptions{})
	n := online(t, newWeb(t, mirror, false).options())
	addText(t, n, "licence", node.AddOptions{Share: new(node.ShareOptions)})

	_, err := n.Public().Session(t.Context()).Get(t.Context(), licence)
	must.Succeed(t, err)
}

package control_test

import (
	"bytes"
	"context"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// A download that has lost its sources has the same phase in the list as in its progress events.
func TestTransfersReportWaiting(t *testing.T) {
	testbed.Long(t)
	store := blockstore.NewMem()
	root, err := build.File(t.Context(), store, bytes.NewReader(make([]byte, 2<<20)), build.Options{Profile: build.V1_2025})
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := build.File(t.Context(), store, bytes.NewReader(make([]byte, 1<<20)), build.Options{Profile: build.V1_2025})
	if err == nil {
		err = store.Delete(t.Context(), leaf.Cid)
	}
	if err != nil {
		t.Fatal(err)
	}
	n, err := node.Open(t.Context(), node.Options{Store: store, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true, Network: "transfers"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	c := control.Local(control.New(n, control.Options{}))
	t.Cleanup(func() { c.Close() })

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var list control.Transfers
	// A resumed download waits although it has no source yet.
	resumed := control.Local(withQuery(control.New(n, control.Options{}), "wait=1m&resumed=true"))
	t.Cleanup(func() { resumed.Close() })
	_, pinErr := resumed.Pin(ctx, control.Ref{Ref: root.Cid.String()}, "", func(p control.Progress) {
		if p.Phase == string(redial.PeerAway) && ctx.Err() == nil {
			list, err = c.Transfers(ctx)
			cancel()
		}
	})
	waits := func(x control.Transfer) bool { return x.Cid == root.Cid.String() && x.Phase == string(redial.PeerAway) }
	if err != nil || !slices.ContainsFunc(list.Transfers, waits) {
		t.Errorf("transfers: %+v, %v; pin: %v", list, err, pinErr)
	}
}

// withQuery adds parameters to every request.
func withQuery(h http.Handler, query string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.RawQuery += "&" + query
		h.ServeHTTP(w, r)
	})
}

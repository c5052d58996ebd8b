package ui_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/ui"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

type fullStore struct{ blockstore.Store }

func (fullStore) Put(context.Context, ...block.Block) error { return disk.ErrLimit }

// fullPage is the page of a node at its storage limit.
func fullPage(t *testing.T) *ui.Page {
	n, err := node.Open(t.Context(), node.Options{Offline: true, Store: fullStore{blockstore.NewMem()}})
	must.Succeed(t, err)
	t.Cleanup(func() { n.Close() })
	page, err := ui.New(n, control.New(n, control.Options{Token: "token"}), ui.Options{Token: "token"})
	must.Succeed(t, err)
	return page
}

// The page names the cause of a refusal while the browser has most of the file still to send.
func TestPageNamesRefusalWhileSending(t *testing.T) {
	testbed.Long(t)
	b, page := newBrowser(t), fullPage(t)
	server := httptest.NewServer(page)
	defer server.Close()
	film := file(t, "film", noise(16<<20))
	must.Succeed(t, os.Truncate(film, 100<<30)) // sparse
	b.open(server.URL + page.Link())
	b.see("#who", "peer")
	b.drop(film)
	b.see("#added", "This node has no room for all of it.")
	b.see("#added", "Remove a download, withdraw a ticket or unpin")
	b.see("#added", "storage_max")
}

// Answers are kept for the holder of the token alone, and only those to its own uploads.
func TestAnswerNeedsToken(t *testing.T) {
	server := httptest.NewServer(fullPage(t))
	defer server.Close()
	ask := func(method, path, token, id string) string {
		r, err := http.NewRequestWithContext(t.Context(), method, server.URL+path, strings.NewReader(strings.Repeat("x", 100)))
		must.Succeed(t, err)
		r.Header.Set("Authorization", "Bearer "+token)
		r.Header.Set("Upload-Id", id)
		resp, err := server.Client().Do(r)
		must.Succeed(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		must.Succeed(t, err)
		return string(body)
	}
	want := ask("POST", "/api/v1/add", "token", "own")
	ask("POST", "/api/v1/add", "wrong", "other")
	if got := ask("GET", "/answer/own", "token", ""); got != want || !strings.Contains(got, "storage limit") {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := ask("GET", "/answer/own", "wrong", ""); strings.Contains(got, "storage limit") {
		t.Errorf("without the token: %q", got)
	}
	if got := ask("GET", "/answer/other", "token", ""); got != "" {
		t.Errorf("kept for a request without the token: %q", got)
	}
}

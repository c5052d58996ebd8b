package control_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

func TestAssembleIsRefusedOverTCP(t *testing.T) {
	srv := httptest.NewServer(control.New(newNode(t), control.Options{}))
	defer srv.Close()
	c := control.DialTCP(strings.TrimPrefix(srv.URL, "http://"), "")
	defer c.Close()
	err := assemble.Of(c)(t.Context(), control.Ref{Ref: hello}, "", assemble.Options{}, nil, func(assemble.Node) error { return errors.New("a job was opened") })
	if !errors.Is(err, assemble.ErrUnsuitable) {
		t.Error(err)
	}
	for _, route := range []string{"assemble?ref=bafkqaaa", "assemble/into?offers=[]"} {
		resp, err := http.Post(srv.URL+"/api/v1/"+route, "", nil)
		must.Succeed(t, err)
		if resp.Body.Close(); resp.StatusCode == http.StatusOK {
			t.Errorf("%s was accepted", route)
		}
	}
}

// beforeCommit calls f when all leaves are in the stage.
type beforeCommit struct {
	assemble.Node
	f func()
}

func (b beforeCommit) Fetch(ctx context.Context) ([]assemble.Entry, error) {
	defer b.f()
	return b.Node.Fetch(ctx)
}

func TestAssembledLeavesArePassedOn(t *testing.T) {
	ctx := t.Context()
	online := func(bootstrap []string) *node.Node {
		n, err := node.Open(ctx, node.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true, Network: "test", Bootstrap: bootstrap})
		must.Succeed(t, err)
		t.Cleanup(func() { n.Close() })
		return n
	}
	data := make([]byte, 5<<20)
	rand.NewChaCha8([32]byte{}).Read(data)
	sender := online(nil)
	link, err := sender.Add(ctx, bytes.NewReader(data), node.AddOptions{})
	must.Succeed(t, err)
	middle := online(sender.Addrs())
	passedOn := func() {
		n := online(middle.Addrs())
		defer n.Close()
		f, err := n.OpenFile(ctx, unixfs.Path{Root: link.Cid})
		must.Succeed(t, err)
		defer f.Close()
		if got, err := io.ReadAll(f); !bytes.Equal(got, data) {
			t.Errorf("%d bytes were passed on: %v", len(got), err)
		}
	}
	c, out := control.Local(control.New(middle, control.Options{})), filepath.Join(t.TempDir(), "film")
	defer c.Close()
	must.Succeed(t, assemble.Of(c)(ctx, control.Ref{Ref: link.Cid.String()}, "", assemble.Options{}, func(_, _ int64) {}, func(job assemble.Node) error {
		round, err := job.Plan(ctx)
		must.Succeed(t, err)
		_, err = extract.Assemble(ctx, out, beforeCommit{job, func() {
			must.Succeed(t, sender.Close())
			_, err := middle.GC(ctx, node.GCOptions{})
			must.Succeed(t, err)
			passedOn()
		}}, round, extract.Options{Record: extract.Record{InPlace: true}})
		return err
	}))
	passedOn()
	must.Succeed(t, os.Remove(out))
	if _, err := unixfs.Fetch(ctx, middle.Local(), link.Cid, unixfs.FetchOptions{}); err == nil {
		t.Error("the repo has a copy")
	}
}

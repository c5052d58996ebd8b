package assemble_test

import (
	"bytes"
	"context"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

const leafSize = 1024 // bytes

func randomBytes(seed byte, size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data) // it never fails
	return data
}

// tree is the content of files by their paths.
type tree map[string][]byte

// download is a job and its client, on a node whose network is another store.
type download struct {
	*assemble.Job
	t       *testing.T
	dir     string
	jobs    assemble.Jobs
	remote  blockstore.Store
	repo    blockstore.Store
	files   *inplace.Store
	fetched atomic.Int64 // leaves
	ends    []assemble.Outcome
	older   exchange.Older // the last that the job has offered
}

func downloadTree(t *testing.T, leaves build.Leaves, files tree) *download {
	t.Helper()
	profile := build.V1_2025
	profile.ChunkSize, profile.LinksMax, profile.Leaves = leafSize, 4, leaves
	remote := blockstore.NewMem()
	builder := build.NewTree(remote, build.Options{Profile: profile})
	for path, data := range files {
		_, err := builder.File(t.Context(), path, bytes.NewReader(data), 0, time.Time{})
		must.Succeed(t, err)
	}
	root, err := builder.Finish(t.Context(), nil)
	must.Succeed(t, err)
	return downloadRoot(t, remote, root.Cid)
}

func downloadRoot(t *testing.T, remote blockstore.Store, root cid.Cid) *download {
	t.Helper()
	repo := blockstore.NewMem()
	files, err := inplace.Open(t.Context(), inplace.Options{Copies: repo, State: dssync.MutexWrap(ds.NewMapDatastore())})
	must.Succeed(t, err)
	d := &download{t: t, dir: t.TempDir(), remote: remote, repo: repo, files: files}
	d.Job = d.jobs.Open(root, assemble.Source{
		Life: new(lifetime.Lifetime), Files: files, Store: files, Session: d,
		Await:      func(ctx context.Context, c cid.Cid) error { _, err := d.Get(ctx, c); return err },
		AwaitNodes: func(context.Context) {},
		Clone:      func(*os.File, int64, block.Block) bool { return false },
		FetchAll:   func() {},
		Reuse:      func(older exchange.Older) { d.older = older },
		Trusts:     func(peer.ID) bool { return true },
		Unsent:     func(context.Context, cid.Cid) bool { return false },
		Flush:      func(context.Context) error { return nil },
		Announce:   func(context.Context, ...cid.Cid) {},
		End:        func(o assemble.Outcome) { d.ends = append(d.ends, o) },
	})
	t.Cleanup(func() { must.Succeed(t, d.Close()) })
	return d
}

// Get stands for a session of the exchange.
func (d *download) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if b, err := d.files.Get(ctx, c); err == nil {
		return b, nil
	}
	b, err := d.remote.Get(ctx, c)
	if err != nil {
		lost := &exchange.NotFoundError{Cid: c}
		lost.Reason.Phase = exchange.PhaseRefused
		return b, lost
	}
	if _, isLeaf := inplace.Payload(b); isLeaf {
		d.fetched.Add(1)
	}
	return b, d.jobs.Divert(d.files).Put(ctx, b)
}

// offer opens a new file with the data.
func (d *download) offer(id int, data []byte, flag int) assemble.Offer {
	d.t.Helper()
	path := filepath.Join(d.t.TempDir(), "file")
	must.Succeed(d.t, os.WriteFile(path, data, 0o600))
	f, err := os.OpenFile(path, flag, 0)
	must.Succeed(d.t, err)
	d.t.Cleanup(func() { f.Close() })
	return assemble.Offer{ID: id, Path: []byte(path), File: f}
}

// plan runs all rounds, and returns the IDs of the files by their paths.
func (d *download) plan() map[string]int {
	d.t.Helper()
	ids := make(map[string]int)
	for {
		round, err := d.Plan(d.t.Context())
		must.Succeed(d.t, err)
		for _, e := range round.Files {
			ids[string(e.Path)] = e.ID
		}
		if round.Final {
			return ids
		}
	}
}

// into gives a file a part that holds the data, and returns the part's path.
func (d *download) into(id int, data []byte) string {
	d.t.Helper()
	o := d.offer(id, data, os.O_RDWR)
	must.Succeed(d.t, d.Into(d.t.Context(), []assemble.Offer{o}), o.File.Close())
	return string(o.Path)
}

func (d *download) fetch() error {
	_, err := d.Fetch(d.t.Context())
	return err
}

func newBlock(t *testing.T, codec uint64, data []byte) block.Block {
	t.Helper()
	b, err := block.New(data, block.Prefix{Codec: codec})
	must.Succeed(t, err)
	return b
}

func wantFile(t *testing.T, path string, want []byte) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the file's %d bytes are not the expected %d: %v", len(got), len(want), err)
	}
}

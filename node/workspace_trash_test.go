package node_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io/fs"
	"net/netip"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// teamTrashTime stands for 30 days. All waits in this file are of virtual time.
const teamTrashTime = 10 * time.Minute

// teamNode is a node of a workspace, with a repo on disk.
type teamNode struct {
	*node.Node
	t       *testing.T
	name    string
	options func() node.Options
	repo    string
}

func startTeamNode(t *testing.T, f *fabric.Fabric, name, addr string, keepFor ...peer.ID) *teamNode {
	n := &teamNode{t: t, name: name, repo: t.TempDir()}
	n.options = func() node.Options {
		return node.Options{
			Repo: n.repo, KeepFor: keepFor, TrashTime: teamTrashTime, FetchAttachments: true,
			Network: "test", NoMDNS: true, Listen: []string{fmt.Sprintf("/ip4/%s/tcp/4101", addr)},
			Libp2p: []libp2p.Option{f.NIC(netip.MustParseAddr(addr), fabric.Line{}).Transport(), libp2p.DisableIdentifyAddressDiscovery()},
		}
	}
	n.Node = must.Get(node.Open(t.Context(), n.options()))
	return n
}

// diskSize collects the garbage, and returns the size of the repo's files in bytes.
func (n *teamNode) diskSize() (size int64) {
	must.Get(n.GC(n.t.Context(), node.GCOptions{}))
	synctest.Wait()
	must.Succeed(n.t, filepath.WalkDir(n.repo, func(_ string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			size += must.Get(e.Info()).Size()
		}
		return err
	}))
	return size
}

func (n *teamNode) awaitDocs(count int) {
	n.t.Helper()
	for began := time.Now(); len(docs(n.t, n.Node).Docs()) != count; time.Sleep(time.Second) {
		if time.Since(began) > 3*teamTrashTime {
			n.t.Fatalf("%s has %d documents, want %d", n.name, len(docs(n.t, n.Node).Docs()), count)
		}
	}
}

// addPage creates a page with 2 kB of content. Every tenth has an attachment of 100 kB too.
func (n *teamNode) addPage(w *replica.Workspace, number int) {
	ctx := n.t.Context()
	random := func(size int) []byte {
		b := make([]byte, size)
		rand.Read(b)
		return b
	}
	content := map[string]any{"text": random(2000)}
	if number%10 == 0 {
		content["file"] = must.Get(n.Attach(ctx, bytes.NewReader(random(100_000)), "file"))
	}

	d := must.Get(w.Create(ctx, fmt.Sprint("page ", number)))
	must.Get(d.Update(ctx, func(tx *crdt.Tx) error {
		for key, value := range content {
			tx.Set(key, value)
		}
		return nil
	}))
}

// A running repo has 36 MB of mostly sparse files. What remains beyond them is the history of the index, about 0.95 MB.
func TestExpiredPagesFreeTheirSpace(t *testing.T) {
	testbed.Long(t)
	const pages = 1000
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		f := fabric.New(fabric.Options{Latency: func(a, b netip.Addr) time.Duration { return 5 * time.Millisecond }, Seed: 1})
		defer f.Close()
		ann, bob := startTeamNode(t, f, "the owner", "20.1.0.1"), startTeamNode(t, f, "the reader", "20.2.0.1")
		keeper := startTeamNode(t, f, "the keeper", "20.3.0.1", ann.ID())
		defer func() { must.Succeed(t, ann.Close(), bob.Close(), keeper.Close()) }()
		all := []*teamNode{ann, bob, keeper}

		w := must.Get(docs(t, ann.Node).CreateWorkspace(ctx, "acme", replica.PrivateOptions{Recovery: newCard()}))
		must.Succeed(t, w.Index().AddKeeper(ctx, addrInfo(t, keeper.Addrs()[0])))
		must.Get(bob.JoinDoc(ctx, must.Get(w.Index().Share(ctx, commit.Read)), "acme"))
		before := make(map[*teamNode]int64)
		for _, n := range all {
			before[n] = n.diskSize()
		}

		for i := range pages {
			ann.addPage(w, i)
		}
		must.Succeed(t, w.WaitKept(ctx))
		full := make(map[*teamNode]int64)
		for _, n := range all {
			n.awaitDocs(1 + pages)
			full[n] = n.diskSize()
		}

		for _, d := range must.Get(w.Docs(ctx)) {
			must.Succeed(t, w.Delete(ctx, d.Name))
		}
		for _, n := range all {
			n.awaitDocs(1)
		}
		time.Sleep(2 * time.Minute) // the records of keepers and of the catalog follow within a minute
		for _, n := range all {
			after := n.diskSize()
			t.Logf("%s: %d bytes before, %d with the pages, %d afterwards", n.name, before[n], full[n], after)
			if limit := before[n] + min(before[n]/10, 1e6); after > limit {
				t.Errorf("%s is left with %d bytes, want at most %d", n.name, after, limit)
			}
		}
	})
}

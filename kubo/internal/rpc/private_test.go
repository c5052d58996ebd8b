package rpc

import (
	"bytes"
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/content/car"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

const secret = "what only ticket holders and members may read"

// keepSecrets gives a node a share of two leaves, and a private document with an attachment. It returns all its blocks.
func keepSecrets(t *testing.T, n *node.Node) (share cid.Cid, blocks []cid.Cid) {
	ctx := t.Context()
	share = must.Get(n.Add(ctx, strings.NewReader(strings.Repeat(secret, 30_000)), node.AddOptions{Share: &node.ShareOptions{}})).Cid
	doc := must.Get(must.Get(n.Docs()).CreatePrivate(ctx, "diary", replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card()}))
	attachment := must.Get(n.Attach(ctx, strings.NewReader(secret), "note"))
	must.Get(doc.Update(ctx, func(tx *crdt.Tx) error { tx.Set("text", secret); tx.Set("file", attachment); return nil }))
	for c, err := range n.Blocks(ctx) {
		blocks = append(blocks, must.Get(c, err))
	}
	if len(blocks) < 4 {
		t.Fatalf("only %d blocks are stored", len(blocks))
	}
	return share, append(blocks, share)
}

// wantPrivate checks that the blocks are stored, and that no stranger would be served one.
func wantPrivate(t *testing.T, n *node.Node, blocks []cid.Cid) {
	t.Helper()
	for _, c := range blocks {
		_, ownErr := n.Local().Get(t.Context(), c)
		if _, err := n.Public().Local().Get(t.Context(), c); err == nil || ownErr != nil {
			t.Errorf("%s: the owner gets the error %v, and a stranger %v", c, ownErr, err)
		}
	}
}

// Every command of the table, also a future one, must answer for a private block as for one that does not exist.
func TestPrivateBlocksLookAbsentToEveryCommand(t *testing.T) {
	dir := t.TempDir()
	f := serve(t, openNode(t, node.Options{Repo: dir, Offline: true}), Options{})
	_, blocks := keepSecrets(t, f.node)
	key := must.Get(os.ReadFile(filepath.Join(dir, "key")))
	public := f.added("", sent{data: hello})
	for name, cmd := range NewServer(f.node, nil, Options{}).Handler.(*server).commands {
		if cmd.endless || strings.HasPrefix(name, "key/") && cmd.argsMin > 0 { // a key may have any name
			continue
		}
		for _, private := range blocks {
			absent := must.Get(private.Prefix().Sum([]byte("absent")))
			ask := func(c cid.Cid) string {
				args := map[string]string{"pin/update": public + "&arg=" + c.String(), "files/cp": "/ipfs/" + c.String() + "&arg=/copy",
					"files/stat": "/ipfs/" + c.String()}[name]
				if args == "" {
					args = c.String()
				}
				if cmd.argsMax == 0 {
					body, _ := f.try(name)
					return body
				}
				body, _ := f.try(name + "?confirm&arg=" + args)
				return strings.ReplaceAll(body, c.String(), "CID")
			}
			got := ask(private)
			for _, leak := range []string{secret, private.String(), asRaw(private).String(), base64.StdEncoding.EncodeToString(key[:36])[8:40]} {
				if strings.Contains(got, leak) {
					t.Errorf("%s reveals %q", name, leak)
				}
			}
			if want := ask(absent); cmd.argsMax != 0 && got != want {
				t.Errorf("%s answers %.200q for a private block, and %.200q for an absent one", name, got, want)
			}
		}
	}
	wantPrivate(t, f.node, blocks)
}

func TestOwnDagCannotReachAPrivateChild(t *testing.T) {
	f := serve(t, openOnline(t), Options{})
	share, blocks := keepSecrets(t, f.node)
	for _, child := range blocks {
		record := `{"child":{"/":"` + child.String() + `"}}`
		parent := must.Get(block.New([]byte(record), block.Prefix{Codec: cid.DagJSON}))
		var archive bytes.Buffer
		must.Do(car.WriteHeader(&archive, parent.Cid()))
		must.Do(car.WriteBlock(&archive, parent))
		if got := objects[importEvent](f, "dag/import", sent{data: archive.String()})[0]; got.Root.PinErrorMsg == "" {
			t.Errorf("dag/import has pinned a parent of %s", child)
		}
		f.fails("status 500", "dag/put?pin&offline", sent{data: record})
		f.must("pin/add?recursive=false&arg=" + parent.Cid().String())
		for _, call := range []string{"pin/add?arg=", "dag/export?arg=", "dag/stat?arg=", "refs?r&arg=", "routing/provide?r&arg="} {
			f.fails("not found", call+parent.Cid().String()+"&offline")
		}
		f.fails("not found", "block/get?offline&arg="+parent.Cid().String()+"/child")
	}
	f.fails("status 500", "pin/add?timeout=200ms&arg="+share.String()) // with a search of the network
	f.fails("status 500", "cat?timeout=200ms&arg="+share.String())
	wantPrivate(t, f.node, blocks)
}

func TestListsOmitPrivateGarbage(t *testing.T) {
	f := newFixture(t)
	must.Get(f.node.Attach(t.Context(), strings.NewReader(secret), "in no document"))
	unfinished := f.node.NewAdd(node.AddOptions{Share: &node.ShareOptions{}})
	must.Get(unfinished.File(t.Context(), "", strings.NewReader(noise(6, 9<<20)), 0, time.Time{}))
	unfinished.Abort()
	f.added("pin=false", sent{data: hello})
	for _, call := range []string{"refs/local", "repo/gc"} {
		if got := f.must(call); strings.Count(got, "\n") != 1 || !strings.Contains(got, asRaw(cid.MustParse(helloCid)).String()) {
			t.Errorf("%s: %s, want the one public block", call, got)
		}
	}
}

func TestPrivatePinsDoNotExist(t *testing.T) {
	var archive bytes.Buffer
	orphan := must.Get(block.New([]byte(secret), block.Prefix{Codec: cid.Raw}))
	must.Do(car.WriteHeader(&archive, cid.MustParse(helloCid)))
	must.Do(car.WriteBlock(&archive, orphan))
	path, f := filepath.Join(t.TempDir(), "old.car"), newFixture(t)
	must.Do(os.WriteFile(path, archive.Bytes(), 0o600))
	if res := must.Get(f.node.Restore(t.Context(), []string{path}, node.RestoreOptions{})); res.Private != 1 {
		t.Fatalf("the restore made no private pin: %+v", res)
	}
	if got := f.must("pin/ls") + f.must("pin/verify?verbose"); got != "{}\n" {
		t.Errorf("listed: %s", got)
	}
	f.fails("not pinned", "pin/rm?arg="+orphan.Cid().String())
	f.fails("not recursively pinned", "pin/update?arg="+orphan.Cid().String()+"&arg="+helloCid)
	f.fails("not found", "pin/add?arg="+orphan.Cid().String())
	wantPrivate(t, f.node, []cid.Cid{orphan.Cid()})
}

// A client that sends a block knows it. That a share has the same block must not fail its pin.
func TestOwnBlockThatAShareHasToo(t *testing.T) {
	f := newFixture(t)
	shared := must.Get(f.node.Add(t.Context(), strings.NewReader(hello), node.AddOptions{Share: &node.ShareOptions{}})).Cid
	id := objects[blockStat](f, "block/put", sent{data: hello})[0].Key
	if id != shared.String() {
		t.Fatalf("block/put gives %s, and the share is %s", id, shared)
	}
	f.must("pin/add?arg=" + id)
	f.must("pin/rm?arg=" + id)
	wantPrivate(t, f.node, []cid.Cid{shared})
}

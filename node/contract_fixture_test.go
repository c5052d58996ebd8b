package node_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/test"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

func accept(context.Context, gossip.Message) gossip.Verdict { return gossip.Accept }

// fixture is a node with something of everything.
type fixture struct {
	t        *testing.T
	n, peer  *node.Node
	stranger peer.ID

	dir, file, share cid.Cid // dir holds the file as "film", "link" to it, and "sub/note"
	car              []byte  // of file
	ticket           string  // of share

	doc     *replica.Doc
	head    commit.ID
	private *replica.Doc
}

// newFixture opens a node. The other one is only connected to by methods that do so themselves.
func newFixture(t *testing.T, o node.Options, other *node.Node) *fixture {
	ctx := t.Context()
	o.NoNATTraversal = true // else Ticket waits for an AutoNAT verdict
	f := &fixture{t: t, n: online(t, o), peer: other, stranger: must.Get(test.RandPeerID())}
	small := build.V1_2025
	small.ChunkSize = 1 << 10
	a := f.n.NewAdd(node.AddOptions{Profile: small})
	f.file = must.Get(a.File(ctx, "film", bytes.NewReader(randomBytes(1, 4<<10)), 0, time.Time{})).Cid
	must.Get(a.File(ctx, "sub/note", strings.NewReader("note"), 0, time.Time{}))
	must.Get(a.Symlink(ctx, "link", "film", time.Time{}))
	f.dir = must.Get(a.Commit(ctx, nil)).Cid
	var car bytes.Buffer
	must.Do(f.n.ExportCAR(ctx, f.path("film"), &car))
	f.car = car.Bytes()
	f.share = f.add(node.AddOptions{Share: &node.ShareOptions{}})
	f.ticket = must.Get(f.n.Ticket(ctx, f.share))
	f.doc, f.private = f.newDoc(f.n), f.newPrivateDoc(f.n)
	f.head = must.Get(f.doc.Update(ctx, func(tx *crdt.Tx) error { tx.Set("bytes", []byte("bytes")); return nil }))
	must.Do(f.topic().Publish(ctx, nil)) // gossip runs
	return f
}

func (f *fixture) path(names ...string) unixfs.Path { return unixfs.Path{Root: f.dir, Segments: names} }
func (f *fixture) peerInfo() peer.AddrInfo          { return addrInfo(f.t, f.peer.Addrs()[0]) }
func (f *fixture) topic() *gossip.Topic             { return must.Get(f.n.Gossip().Join(rand.Text(), accept)) }

func (f *fixture) add(o node.AddOptions) cid.Cid { return addText(f.t, f.n, rand.Text(), o) }

// carFile returns the name of an archive whose root is not pinned.
func (f *fixture) carFile() string {
	var car bytes.Buffer
	must.Do(f.peer.ExportCAR(f.t.Context(), unixfs.Path{Root: addText(f.t, f.peer, rand.Text(), node.AddOptions{})}, &car))
	name := filepath.Join(f.t.TempDir(), "new.car")
	return must.Get(name, os.WriteFile(name, car.Bytes(), 0o600))
}

func (f *fixture) backup() []byte {
	var stream bytes.Buffer
	_ = f.n.Backup(f.t.Context(), &stream, nil) // empty without a repo
	return stream.Bytes()
}

func (f *fixture) newDoc(n *node.Node) *replica.Doc {
	return must.Get(docs(f.t, n).CreatePublic(f.t.Context(), rand.Text()))
}

func (f *fixture) members() []replica.Member {
	return []replica.Member{{Author: docs(f.t, f.peer).Author(), Role: commit.Write}}
}

func (f *fixture) docArchive() *bytes.Buffer {
	var archive bytes.Buffer
	return must.Get(&archive, f.newDoc(f.peer).Export(f.t.Context(), &archive))
}

func (f *fixture) docTicket() replica.Ticket {
	return must.Get(f.newDoc(f.peer).Share(f.t.Context(), commit.Write))
}

// receiver returns a value of the named type, a new one if calls use it up. It obeys ctx.
func (f *fixture) receiver(ctx context.Context, name string) any {
	switch name {
	case "node.Node":
		return f.n
	case "node.Adder":
		a := f.n.NewAdd(node.AddOptions{Progress: func(int) {}})
		return must.Get(a, second(a.File(f.t.Context(), "sub/first", strings.NewReader("first"), 0, time.Time{})))
	case "node.BlockWriter":
		w := f.n.NewBlockWriter()
		f.t.Cleanup(func() { w.Close() })
		return w
	case "node.Importer":
		return f.n.NewImport()
	case "node.Session":
		return f.n.Session(ctx)
	case "node.File":
		return must.Get(f.n.OpenFile(ctx, f.path("film")))
	case "node.Attachment":
		return must.Get(f.n.OpenAttachment(ctx, f.attached()))
	case "node.Tree":
		tree := must.Get(f.n.Get(ctx, f.path("film")))
		return must.Get(tree, second(tree.Next()))
	case "fs.FS":
		return f.n.FSContext(ctx, f.dir)
	case "fs.ReadDirFile":
		return must.Get(f.n.FSContext(ctx, f.dir).Open("sub"))
	case "node.BackupFolder":
		return must.Get(node.OpenBackup(f.t.TempDir()))
	case "gossip.Gossip":
		return f.n.Gossip()
	case "gossip.Topic":
		return f.topic()
	case "gossip.Subscription":
		return must.Get(f.topic().Subscribe())
	case "replica.Replica":
		return docs(f.t, f.n)
	case "replica.Workspace":
		return f.newWorkspace()
	case "replica.Doc":
		return f.doc
	}
	return map[string]any{
		"node.LockedError": &node.LockedError{}, "node.UnreachedError": &node.UnreachedError{},
		"gossip.SizeError": &gossip.SizeError{}, "gossip.TopicError": &gossip.TopicError{},
		"replica.DamagedError": &replica.DamagedError{}, "replica.StatusError": &replica.StatusError{},
		"replica.UnsentError": &replica.UnsentError{},
		"replica.Ticket":      &replica.Ticket{}, "replica.RecoveryKey": &replica.RecoveryKey{},
	}[name]
}

func second[T any](_ T, err error) error { return err }

// stallingStore is a store whose reads and writes block, once told to, until their context ends.
type stallingStore struct {
	*blockstore.Mem
	stalls atomic.Bool
}

func (s *stallingStore) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if s.stalls.Load() {
		<-ctx.Done()
	}
	return s.Mem.Get(ctx, c)
}

func (s *stallingStore) Put(ctx context.Context, blocks ...block.Block) error {
	if s.stalls.Load() {
		<-ctx.Done()
	}
	return s.Mem.Put(ctx, blocks...)
}

// blockedStream is a reader and writer that blocks until the test ends.
type blockedStream struct {
	entered func()
	end     <-chan struct{}
}

func (s blockedStream) Write(p []byte) (int, error) { return s.Read(p) }

func (s blockedStream) Read([]byte) (int, error) {
	s.entered()
	<-s.end
	return 0, os.ErrClosed
}

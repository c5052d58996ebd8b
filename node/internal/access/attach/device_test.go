package attach_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/access/attach"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// The protocols' names are part of the wire format.
const (
	greeting     = "/p2pnode/attachment/1"
	copyQuestion = "/p2pnode/attachment-copy/1"
)

// device is a Set with the parts of a node that it needs.
type device struct {
	*attach.Set
	t    *testing.T
	o    attach.Options
	host host.Host
	docs *replica.Replica
	doc  *replica.Doc
}

func newState() ds.Batching { return dssync.MutexWrap(ds.NewMapDatastore()) }

// open returns a device without a network, and with an empty store.
func open(t *testing.T, state ds.Batching) *device {
	store := blockstore.NewMem()
	o := attach.Options{State: state, Collector: retain.New(retain.Options{Store: store, State: state}),
		Life: new(lifetime.Lifetime), Logger: slog.New(slog.DiscardHandler)}
	o.Blocks = must.Get(access.Open(t.Context(), access.Options{State: state, Known: store, Collector: o.Collector, Changed: func(context.Context, []cid.Cid) {}}))
	return &device{Set: must.Get(attach.Open(t.Context(), o)), t: t, o: o}
}

func (d *device) MayServe(p peer.ID, c cid.Cid) bool {
	peers := access.Peers{Provers: []access.Prover{d}, Outsider: func(peer.ID) bool { return false }, Denies: func(cid.Cid) bool { return false }}
	return d.o.Blocks.Served(peers).MayServe(p, c)
}

func join(t *testing.T, net mocknet.Mocknet, n byte) *device {
	d, key := open(t, newState()), ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
	d.host = must.Get(net.AddPeer(must.Get(crypto.UnmarshalEd25519PrivateKey(key)), ma.StringCast(fmt.Sprint("/ip4/127.0.0.1/tcp/", n))))
	d.docs = must.Get(replica.Open(t.Context(), replica.Options{Store: d.o.State, Key: key, Host: d.host}))
	x := exchange.New(d.host, exchange.Options{Store: d.o.Blocks.Guard(d.o.Collector.Store()), MayServe: d.MayServe, Finder: d.Finder(noDHT{t})})
	d.Follow(d.docs)
	stop := d.Serve(d.host, x)
	var running sync.WaitGroup
	for _, run := range []func(context.Context) error{x.Run, d.Run} {
		running.Go(func() {
			if err := run(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	t.Cleanup(func() {
		d.o.Life.Close(context.Canceled)
		running.Wait()
		stop()
		must.Succeed(t, d.docs.Close())
	})
	return d
}

// noDHT fails the test if a search leaves the members.
type noDHT struct{ t *testing.T }

func (n noDHT) FindProviders(_ context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	n.t.Errorf("the DHT was asked for %s", c)
	return func(func(peer.AddrInfo, error) bool) {}
}

// withDevices runs f in virtual time with three connected devices. The owner has a document that the member may write.
func withDevices(t *testing.T, f func(t *testing.T, owner, member, stranger *device)) {
	synctest.Test(t, func(t *testing.T) {
		net := mocknet.New()
		t.Cleanup(func() { must.Succeed(t, net.Close()) })
		owner, member, stranger := join(t, net, 1), join(t, net, 2), join(t, net, 3)
		owner.doc = must.Get(owner.docs.CreatePrivate(t.Context(), "album", replica.PrivateOptions{
			Recovery: replica.NewRecoveryKey().Card(), Members: []commit.Grant{{Card: member.docs.Card(), Role: commit.Write}}}))
		synctest.Wait()
		must.Succeed(t, net.LinkAll(), net.ConnectAllButSelf())
		synctest.Wait()
		f(t, owner, member, stranger)
	})
}

const leafSize = 1000 // bytes

// file is an attachment of one leaf.
type file struct {
	root, leaf cid.Cid
	size       int64
}

// add stores a file whose root declares a size for its leaf.
func (d *device) add(fill byte, declared uint64) file {
	leaf := must.Get(block.New(bytes.Repeat([]byte{fill}, leafSize), block.Prefix{Codec: cid.Raw}))
	n := codec.Node{Type: codec.TypeFile, Links: []codec.Link{{Cid: leaf.Cid(), Tsize: declared}}, BlockSizes: []uint64{leafSize}}
	root := must.Get(block.New(n.Encode(), block.Prefix{Codec: cid.DagProtobuf}))
	f := file{root.Cid(), leaf.Cid(), int64(root.Size() + leafSize)}
	must.Succeed(d.t, d.o.Collector.Store().Put(d.t.Context(), root, leaf), d.Added(d.t.Context(), f.root, f.size))
	return f
}

// list puts a file into the document, and hands that to the others.
func (d *device) list(f file, others ...*device) file {
	ctx := d.t.Context()
	must.Get(d.doc.Update(ctx, func(tx *crdt.Tx) error { tx.Set(f.root.String(), commit.Blob{Root: f.root}); return nil }))
	for _, other := range others {
		var archive bytes.Buffer
		must.Succeed(d.t, d.doc.Export(ctx, &archive))
		other.doc = must.Get(other.docs.Import(ctx, &archive, "album"))
	}
	return f
}

// ask sends a request, and returns the answer; a reset stream gives none.
func (d *device) ask(to *device, id protocol.ID, request []byte) string {
	stream := must.Get(d.host.NewStream(d.t.Context(), to.host.ID(), id))
	defer stream.Close()
	must.Get(stream.Write(request))
	answer, _ := io.ReadAll(stream)
	return string(answer)
}

func (d *device) has(c cid.Cid) bool {
	_, err := d.o.Collector.Store().Size(d.t.Context(), c)
	return err == nil
}

// keeps reports whether a block outlasts a collection.
func (d *device) keeps(c cid.Cid) bool {
	must.Get(d.o.Collector.GC(d.t.Context(), false))
	return d.has(c)
}

package node

import (
	"context"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/unixfs"
)

// ErrMFSChanged means that the root of MFS is no longer the one that SetMFSRoot was to replace.
//
// Deprecated: It serves only Kubo's files API, which package kubo offers.
var ErrMFSChanged = adapter.ErrMFSChanged

// MFSRoot is the state of MFS, the mutable folder of Kubo's files API. The zero MFSRoot is an empty folder.
//
// Deprecated: It serves only Kubo's files API, which package kubo offers.
type MFSRoot struct {
	Cid      cid.Cid
	Complete bool      // every block below Cid is stored
	Restored []cid.Cid // the folders that Restore found while MFS was not empty
}

// Assemble starts a download whose leaves go to the caller's files. The job must be closed.
//
// Deprecated: Its result has an internal type. Use [Node.Get].
func (n *Node) Assemble(ctx context.Context, path unixfs.Path) (*assemble.Job, error) {
	return adapterAPI{n}.Assemble(ctx, path)
}

// Stage calls f with a Putter whose blocks are safe from garbage collection until f returns.
//
// Deprecated: Use [Node.NewBlockWriter].
func (n *Node) Stage(f func(block.Putter) error) error { return adapterAPI{n}.Stage(f) }

// CheckPublic fails with ErrPrivate if one of the blocks is private.
//
// Deprecated: Read through [Node.Public].
func (n *Node) CheckPublic(ctx context.Context, cids ...cid.Cid) error {
	return adapterAPI{n}.CheckPublic(ctx, cids...)
}

// CopyIn copies the in-place blocks below root into the repo, and reports whether the DAG is then complete.
//
// Deprecated: Use [Node.Pin], which copies them too.
func (n *Node) CopyIn(ctx context.Context, root cid.Cid) (complete bool, err error) {
	return adapterAPI{n}.CopyIn(ctx, root)
}

// MFSRoot returns the state of MFS.
//
// Deprecated: It serves only Kubo's files API, which package kubo offers.
func (n *Node) MFSRoot(ctx context.Context) (MFSRoot, error) {
	root, err := adapterAPI{n}.MFSRoot(ctx)
	return MFSRoot(root), err
}

// SetMFSRoot durably replaces the state of MFS if it is still old, and fails with ErrMFSChanged otherwise.
//
// Deprecated: It serves only Kubo's files API, which package kubo offers.
func (n *Node) SetMFSRoot(ctx context.Context, old, next MFSRoot) error {
	return adapterAPI{n}.SetMFSRoot(ctx, adapter.MFSRoot(old), adapter.MFSRoot(next))
}

// DeferMFS has Backup, Restore and Close call flush first, to store changes of MFS.
//
// Deprecated: It serves only Kubo's files API, which package kubo offers.
func (n *Node) DeferMFS(flush func(context.Context) error) error {
	return adapterAPI{n}.DeferMFS(flush)
}

// GCEach is GC, and calls removed with each removed block that Blocks would have yielded.
//
// Deprecated: Use [Node.GC].
func (n *Node) GCEach(ctx context.Context, removed func(cid.Cid)) (GCResult, error) {
	return adapterAPI{n}.GCEach(ctx, removed)
}

// FindPin returns the pin of root, or ErrNotPinned.
//
// Deprecated: Use [Node.Pins].
func (n *Node) FindPin(ctx context.Context, root cid.Cid) (Pin, error) {
	return adapterAPI{n}.FindPin(ctx, root)
}

// LookupName returns the latest valid record of an IPNS name.
//
// Deprecated: Use [Node.ResolveName], or [Node.GetCachedValue] for the signed record.
func (n *Node) LookupName(ctx context.Context, name string, o ResolveOptions) (NameRecord, error) {
	return adapterAPI{n}.LookupName(ctx, name, o)
}

// ImportNameRecord makes a signed record the last of its name, unless the node has a later one.
//
// Deprecated: Use [Node.PublishName], or the import of package kubo.
func (n *Node) ImportNameRecord(ctx context.Context, name string, record []byte) (NameRecord, error) {
	return adapterAPI{n}.ImportNameRecord(ctx, name, record)
}

// PutNameRecord sends a valid record that was signed elsewhere to the network, once.
//
// Deprecated: It serves only Kubo's RPC API, which package kubo offers.
func (n *Node) PutNameRecord(ctx context.Context, name string, record []byte) (NameRecord, error) {
	return adapterAPI{n}.PutNameRecord(ctx, name, record)
}

// LocatePeer returns the addresses of a peer, from the DHT or a delegated router.
//
// Deprecated: Use [Node.Identify].
func (n *Node) LocatePeer(ctx context.Context, id peer.ID) (peer.AddrInfo, error) {
	return adapterAPI{n}.LocatePeer(ctx, id)
}

// PostMessage is PublishMessage without the wait for a subscriber.
//
// Deprecated: Use [Node.PublishMessage].
func (n *Node) PostMessage(ctx context.Context, topic string, data []byte) error {
	return adapterAPI{n}.PostMessage(ctx, topic, data)
}

// SignMessage signs a message with the key that has a label or an IPNS name, as Kubo's key sign does.
//
// Deprecated: It serves only Kubo's RPC API, which package kubo offers.
func (n *Node) SignMessage(ctx context.Context, label string, message []byte) (key Key, signature []byte, err error) {
	return adapterAPI{n}.SignMessage(ctx, label, message)
}

// VerifyMessage reports whether a signature is from SignMessage with that key.
//
// Deprecated: It serves only Kubo's RPC API, which package kubo offers.
func VerifyMessage(key crypto.PubKey, message, signature []byte) bool {
	return adapterAPI{}.VerifyMessage(key, message, signature)
}

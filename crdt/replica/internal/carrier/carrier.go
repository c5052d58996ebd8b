// Package carrier moves the commits of a stored document between two peers, for both versions of documents. A syncer
// decides when, and with which peer.
//
// A peer that lacks commits pulls them over a stream as one compressed bundle (pull.go, serve.go). Set reconciliation comes
// first if the request says too little about its history (reconcile.go). If the commits were compacted, the bundle starts
// with the base that replaces them.
//
// Invariant: only commits that are on disk are named or sent.
package carrier

import (
	"context"
	"crypto/ed25519"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/proven"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// Route sends the requests of one version of documents.
type Route interface {
	// SendRequest encodes and sends a request that has its topic and proof: see [Doc.Request].
	SendRequest(ctx context.Context, signer ed25519.PrivateKey, to peer.ID, req wire.Request) (*stream.Stream, wire.Status, error)
}

// Doc carries the commits of one document. It is safe for concurrent use.
type Doc struct {
	stored  *stored.Doc
	set     *stored.Set
	station *station.Station
	route   Route
	syncer  syncer.Syncer
	pulled  func(from peer.ID) // or nil

	pullers       pullers
	proven        proven.Set
	completePulls atomic.Uint64
}

// New returns the carrier of a document, which needs Bind before its first request.
func New(doc *stored.Doc, at *station.Station) *Doc {
	return &Doc{stored: doc, set: doc.Set(), station: at}
}

// Bind adds the parts that depend on the document's version, and that are built on the carrier.
func (d *Doc) Bind(route Route, s syncer.Syncer) {
	d.route = route
	d.syncer = s
}

// OnPulled has f called after each pull from a member that has brought all its commits. Call it before the first request.
func (d *Doc) OnPulled(f func(from peer.ID)) { d.pulled = f }

// Stored returns the document.
func (d *Doc) Stored() *stored.Doc { return d.stored }

// Station returns the device's place in the network.
func (d *Doc) Station() *station.Station { return d.station }

// Proven returns the peers that have proven to know the document.
func (d *Doc) Proven() *proven.Set { return &d.proven }

// CompletePulls counts the pulls from members that have reached their end.
func (d *Doc) CompletePulls() uint64 { return d.completePulls.Load() }

// From returns a peer as a source of commits. For signer, see [Doc.Request].
func (d *Doc) From(p peer.ID, signer ed25519.PrivateKey) Source {
	return Source{doc: d, from: p, signer: signer}
}

// Request sends a request about the document. It returns the status of the reply and the stream with the rest of it,
// which the caller must release. For a private document a signer, unless nil, authorises it in place of the host's key.
func (d *Doc) Request(ctx context.Context, signer ed25519.PrivateKey, to peer.ID, req wire.Request) (*stream.Stream, wire.Status, error) {
	req.Topic, req.Proof = wire.Topic(d.stored.ID()), wire.Proof(d.stored.ID(), d.station.Host.ID(), to)
	return d.route.SendRequest(ctx, signer, to, req)
}

// RequestOK is request for which any status but OK is a *StatusError.
func (d *Doc) RequestOK(ctx context.Context, signer ed25519.PrivateKey, to peer.ID, req wire.Request) (*stream.Stream, error) {
	st, status, err := d.Request(ctx, signer, to, req)
	if err == nil && status != wire.OK {
		st.Release()
		return nil, d.station.Refusal(to, status)
	}
	return st, err
}

// RecordPeer remembers a peer that has proven to know the document. A failure is only logged, since the peer soon
// proves it again.
func (d *Doc) RecordPeer(ctx context.Context, p peer.ID) {
	if err := d.syncer.Remember(ctx, peer.AddrInfo{ID: p}); err != nil && ctx.Err() == nil {
		d.set.Log.Info("record peer of document", "doc", d.stored.ID(), "peer", p, "err", err)
	}
}

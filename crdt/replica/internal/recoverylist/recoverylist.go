// Package recoverylist is the protocol that lists the documents of a recovery key. A user whose only device is lost
// may have lost the documents' IDs with it, and asks a member or keeper for them: see [Request] and [Serve].
//
// Invariant: an ID goes only to a peer that has signed for this pair of peers with the document's recovery key.
package recoverylist

import (
	"context"
	"crypto/ed25519"
	"io"
	"slices"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/lock"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// recoveryProtocol tells the holder of a recovery key which documents name it. The IDs may be lost with the device.
//
//	request  the key (32), and its signature (64) as a wire.Signer, for the zero document
//	answer   a status; after OK, 32 bytes for each document
const recoveryProtocol = protocol.ID("/p2pnode/crdt/recovery/1")

// recoveryListMax is the number of IDs that a client reads: more than a node holds.
const recoveryListMax = 1 << 17

// Request asks a connected peer for the documents of a recovery key. Only the status OK comes with any.
func Request(ctx context.Context, h host.Host, key ed25519.PrivateKey, from peer.ID) (ids []commit.ID, _ wire.Status, _ error) {
	if err := redial.Direct(ctx, h, from); err != nil {
		return nil, 0, err
	}
	s, err := h.NewStream(ctx, from, recoveryProtocol)
	if err != nil {
		return nil, 0, err
	}
	st := stream.New(ctx, s)
	defer st.Release()
	signer := wire.Sign(key, wire.Proof(commit.ID{}, h.ID(), from))
	if _, err := st.Write(slices.Concat(signer.Author[:], signer.Signature[:])); err != nil {
		return nil, 0, err
	}
	const idSize = len(commit.ID{})
	answer, err := io.ReadAll(io.LimitReader(st, int64(1+recoveryListMax*idSize)))
	switch {
	case err != nil:
		return nil, 0, err
	case len(answer)%idSize != 1:
		return nil, 0, wire.ErrMalformed
	case wire.Status(answer[0]) != wire.OK:
		return nil, wire.Status(answer[0]), nil
	}
	for id := range slices.Chunk(answer[1:], idSize) {
		ids = append(ids, commit.ID(id))
	}
	return ids, wire.OK, nil
}

// Doc is a private document.
type Doc interface {
	ID() commit.ID
	RecoveryKey(context.Context) (key commit.Author, ok bool)
	// InWorkspace reports whether the index of its workspace is here, and is listed in its place.
	InWorkspace(context.Context) bool
}

// server answers requests. Any stranger may ask, so each document's key is read only once.
type server struct {
	docs func() []Doc
	turn lock.Mutex // guards keys
	keys map[commit.ID]commit.Author
}

// Serve answers requests about docs, each as one of calls, until stop is called. ctx ends the answers.
func Serve(ctx context.Context, h host.Host, calls *lifetime.Lifetime, docs func() []Doc) (stop func()) {
	x := &server{docs: docs}
	h.SetStreamHandler(recoveryProtocol, func(s network.Stream) {
		ctx, admitted, err := calls.Admit(ctx)
		if err == nil {
			defer admitted.End(nil)
			err = x.serve(ctx, s)
		}
		if err != nil {
			_ = s.Reset() // it fails only if the peer has reset the stream already
		}
	})
	return func() { h.RemoveStreamHandler(recoveryProtocol) }
}

// serve answers one request: a public recovery key, with its signature for this pair of peers. The answer is a status
// byte, followed on success by the IDs of that key's documents. Only one list is built at a time.
func (x *server) serve(ctx context.Context, s network.Stream) error {
	st := stream.New(ctx, s)
	defer st.Stop()
	var signer wire.Signer
	for _, field := range [][]byte{signer.Author[:], signer.Signature[:]} {
		if _, err := io.ReadFull(st, field); err != nil {
			return err
		}
	}
	answer := []byte{byte(wire.Busy)}
	if !signer.Verify(wire.Proof(commit.ID{}, s.Conn().RemotePeer(), s.Conn().LocalPeer())) {
		answer[0] = byte(wire.Refused)
	} else if x.turn.TryLock() {
		answer = x.appendDocs(ctx, []byte{byte(wire.OK)}, signer.Author)
		x.turn.Unlock()
	}
	if _, err := st.Write(answer); err != nil {
		return err
	}
	return s.Close()
}

// appendDocs appends the IDs of the documents that have a recovery key.
func (x *server) appendDocs(ctx context.Context, b []byte, key commit.Author) []byte {
	keys := make(map[commit.ID]commit.Author, len(x.keys)) // without the documents that were forgotten
	for _, d := range x.docs() {
		id := d.ID()
		known, ok := x.keys[id]
		if !ok {
			known, ok = d.RecoveryKey(ctx)
		}
		if ok {
			keys[id] = known
		}
		if ok && known == key && !d.InWorkspace(ctx) {
			b = append(b, id[:]...)
		}
	}
	x.keys = keys
	return b
}

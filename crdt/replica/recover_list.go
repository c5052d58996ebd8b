package replica

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// recoveryProtocol tells the holder of a recovery key which documents name it. The IDs may be lost with the device.
//
//	request  the key (32), and its signature (64) as a wire.Signer, for the zero document
//	answer   a status; after OK, 32 bytes for each document
const recoveryProtocol = protocol.ID("/p2pnode/crdt/recovery/1")

// recoveryListMax is the number of IDs that a client reads: more than a node holds.
const recoveryListMax = 1 << 17

// ListRecoverable asks a member or keeper which of its private documents have this recovery key, and returns their IDs
// for [Replica.Recover].
func (r *Replica) ListRecoverable(ctx context.Context, key RecoveryKey, from peer.AddrInfo) (ids []commit.ID, err error) {
	ctx, admitted, err := r.calls.Admit(ctx)
	if err != nil {
		return nil, err
	}
	defer admitted.End(&err)
	if !r.Online() {
		err = ErrOffline
	} else {
		once := func() (err error) { ids, err = r.requestRecoverable(ctx, key, from.ID); return err }
		request := func() error { return redial.Across(ctx, r.o.Host, from.ID, once) }
		err = r.withPeer(ctx, clonePeer(from), func() error { return retry(ctx, idleTimeout, isBusy, request) })
	}
	if err != nil {
		return nil, fmt.Errorf("list the documents of a recovery key at %s: %w", from.ID, err)
	}
	return ids, nil
}

func (r *Replica) requestRecoverable(ctx context.Context, key RecoveryKey, from peer.ID) (ids []commit.ID, err error) {
	h := r.o.Host
	if err := redial.Direct(ctx, h, from); err != nil {
		return nil, err
	}
	s, err := h.NewStream(ctx, from, recoveryProtocol)
	if err != nil {
		return nil, err
	}
	st := newStream(ctx, s)
	defer st.release()
	signer := wire.Sign(key.signing(), wire.Proof(commit.ID{}, h.ID(), from))
	if _, err := st.Write(slices.Concat(signer.Author[:], signer.Signature[:])); err != nil {
		return nil, err
	}
	const idSize = len(commit.ID{})
	answer, err := io.ReadAll(io.LimitReader(st, int64(1+recoveryListMax*idSize)))
	switch {
	case err != nil:
		return nil, err
	case len(answer)%idSize != 1:
		return nil, wire.ErrMalformed
	case wire.Status(answer[0]) != wire.OK:
		return nil, &StatusError{from, wire.Status(answer[0])}
	}
	for id := range slices.Chunk(answer[1:], idSize) {
		ids = append(ids, commit.ID(id))
	}
	return ids, nil
}

// recoveries answers recoveryProtocol. Any stranger may ask, so each document's key is read only once.
type recoveries struct {
	replica *Replica
	turn    turn // guards keys
	keys    map[commit.ID]commit.Author
}

// serveRecoveries answers recoveryProtocol until stop is called.
func (r *Replica) serveRecoveries(ctx context.Context) (stop func()) {
	x := &recoveries{replica: r, turn: newTurn()}
	r.o.Host.SetStreamHandler(recoveryProtocol, func(s network.Stream) {
		ctx, admitted, err := r.calls.Admit(ctx)
		if err == nil {
			defer admitted.End(nil)
			err = x.serve(ctx, s)
		}
		if err != nil {
			_ = s.Reset() // the peer may have before
		}
	})
	return func() { r.o.Host.RemoveStreamHandler(recoveryProtocol) }
}

func (x *recoveries) serve(ctx context.Context, s network.Stream) error {
	st := newStream(ctx, s)
	defer st.stop()
	var signer wire.Signer
	for _, field := range [][]byte{signer.Author[:], signer.Signature[:]} {
		if _, err := io.ReadFull(st, field); err != nil {
			return err
		}
	}
	answer := []byte{byte(wire.Busy)}
	if !signer.Verify(wire.Proof(commit.ID{}, s.Conn().RemotePeer(), s.Conn().LocalPeer())) {
		answer[0] = byte(wire.Refused)
	} else if x.turn.try() {
		answer = x.appendDocs(ctx, []byte{byte(wire.OK)}, signer.Author)
		x.turn.release()
	}
	if _, err := st.Write(answer); err != nil {
		return err
	}
	return s.Close()
}

// appendDocs appends the IDs of the documents that have a recovery key.
func (x *recoveries) appendDocs(ctx context.Context, b []byte, key commit.Author) []byte {
	keys := make(map[commit.ID]commit.Author, len(x.keys)) // without the documents that were forgotten
	for _, d := range x.replica.Docs() {
		if !d.private {
			continue
		}
		known, ok := x.keys[d.id]
		if !ok {
			known, ok = d.recoveryKey(ctx)
		}
		if ok {
			keys[d.id] = known
		}
		if ok && known == key {
			b = append(b, d.id[:]...)
		}
	}
	x.keys = keys
	return b
}

// recoveryKey returns the key that the first commit names. It loads the document only if that commit was compacted.
func (d *Doc) recoveryKey(ctx context.Context) (key commit.Author, ok bool) {
	var members roster
	if b, err := d.replica.store.Block(ctx, d.id); err != nil {
		members, _ = d.Devices(ctx) // a damaged document is not listed
	} else if _, a := amendmentOf(b); a != nil {
		for _, g := range a.Grants {
			members = append(members, crdt.Device{Grant: g})
		}
	}
	if i := slices.IndexFunc(members, func(m crdt.Device) bool { return m.Role == commit.Recovery }); i >= 0 {
		return members[i].Card.Device, true
	}
	return key, false
}

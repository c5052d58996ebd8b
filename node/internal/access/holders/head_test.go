package holders

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/routing/namesys"
)

func TestHeadsNeedAProofAndASignature(t *testing.T) {
	net, err := mocknet.FullMeshConnected(2)
	must.Succeed(t, err)
	defer net.Close()
	at, other := net.Hosts()[0], net.Hosts()[1]
	h, content := issuing(t, at)
	key, _, err := crypto.GenerateKeyPair(crypto.Ed25519, 0)
	must.Succeed(t, err)
	id, err := peer.IDFromPrivateKey(key)
	must.Succeed(t, err)
	live := newHeldTicket(ticket.Ticket{Root: peer.ToCid(id), Secret: ticket.Secret{2}, Live: true, Proof: true}, time.Time{})
	must.Succeed(t, h.Receive(t.Context(), live.Ticket))
	h.grant(t.Context(), other.ID(), live)
	after := func(old namesys.Head, key crypto.PrivKey) namesys.Head {
		head, err := old.Next(key, content.Root)
		must.Succeed(t, err)
		return head
	}
	var expired namesys.Head
	synctest.Test(t, func(*testing.T) { expired = after(namesys.Head{}, key) }) // in the year 2000
	second := after(expired, key)
	frame := func(head namesys.Head) []byte {
		return append(binary.BigEndian.AppendUint16([]byte{1}, uint16(len(head.Record))), head.Record...)
	}
	for _, step := range []struct {
		name   string
		answer []byte
		want   namesys.Head
	}{
		{"expired", frame(expired), expired},
		{"newer", frame(second), second},
		{"older", frame(expired), second},
		{"of another key", frame(after(second, other.Peerstore().PrivKey(other.ID()))), second},
		{"too long", []byte{1, 0xff, 0xff}, second},
	} {
		other.SetStreamHandler(headProtocolID, h.heads.Handler(other, func(context.Context, network.Stream, []byte) []byte {
			return slices.Concat(step.answer, make([]byte, headAnswerSize-len(step.answer)))
		}))
		if err := h.askHead(t.Context(), other.ID(), live.scope, 0); h.validTicket(live.scope).head.Sequence != step.want.Sequence {
			t.Errorf("after a head that is %s: %+v, %v", step.name, h.validTicket(live.scope).head, err)
		}
	}
	h.grant(t.Context(), other.ID(), h.validTicket(content.scope))
	for _, want := range [][]byte{frame(second), make([]byte, headAnswerSize)} {
		answer, err := h.heads.Ask(t.Context(), other, at.ID(), headProtocolID, slices.Concat(live.scope[:], make([]byte, 9)))
		if !bytes.HasPrefix(answer, want) {
			t.Errorf("got %x, want %x: %v", answer, want, err)
		}
		h.revoke(other.ID(), live) // the proof of the other ticket stays
	}
}

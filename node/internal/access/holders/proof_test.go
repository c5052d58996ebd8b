package holders

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/access/receivers"
	"github.com/p2pnode/p2pnode/node/internal/access/share"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// issuing returns the Holders of a node with one private share, and its ticket.
func issuing(t *testing.T, at host.Host) (*Holders, *heldTicket) {
	state, store, life := dssync.MutexWrap(ds.NewMapDatastore()), blockstore.NewMem(), new(lifetime.Lifetime)
	t.Cleanup(func() { life.Close(errors.New("closed")) })
	private, err := access.Open(t.Context(), access.Options{State: state, Known: store, Collector: retain.New(retain.Options{Store: store, State: state})})
	must.Succeed(t, err)
	s := share.Share{Cid: cid.MustParse("bafkreifwe6xvptsdamveoqjifwozm7y3u3p4omb7fbifxkkemi6uhqxshq"), Tickets: []share.Ticket{{Secret: ticket.Secret{1}}}}
	private.Claim(t.Context(), access.Label{Origin: access.Added}, s.Cid)
	h, err := Open(t.Context(), Options{State: state, Store: store, Blocks: private, Life: life, Logger: slog.Default(),
		Admitted: func(host.Host, receivers.Receiver) {}, Refused: func(peer.ID, []byte) {},
		Shares: func(context.Context) []share.Share { return []share.Share{s} }})
	must.Succeed(t, err)
	t.Cleanup(h.Attach(Network{Host: at}))
	return h, newHeldTicket(s.Ticket(s.Newest()), time.Time{})
}

func serves(h *Holders, p peer.ID, c cid.Cid) bool {
	return h.Proof(p, c, access.Label{Origin: access.Added}) != 0
}

// Only the tag of the right secret, root, role and pair of peers is accepted; every other gets fresh random bytes.
func TestProofIsBoundToBothPeers(t *testing.T) {
	net, err := mocknet.FullMeshConnected(3)
	must.Succeed(t, err)
	defer net.Close()
	at, from, third := net.Hosts()[0], net.Hosts()[1], net.Hosts()[2]
	h, given := issuing(t, at)
	send := func(tag []byte) []byte {
		s, err := from.NewStream(t.Context(), at.ID(), protocolID)
		must.Succeed(t, err)
		defer s.Close()
		_, err = s.Write(append([]byte{given.hint()}, tag...))
		must.Succeed(t, err)
		answer, err := io.ReadAll(s)
		must.Succeed(t, err)
		return answer
	}
	otherSecret, otherRoot := *given, *given
	otherSecret.Secret, otherRoot.Root = ticket.Secret{2}, given.key
	right := given.tag(responder, from.ID(), at.ID())
	for what, tag := range map[string][]byte{
		"another secret":    otherSecret.tag(initiator, from.ID(), at.ID()),
		"another root":      otherRoot.tag(initiator, from.ID(), at.ID()),
		"another role":      right,
		"another initiator": given.tag(initiator, third.ID(), at.ID()),
		"another responder": given.tag(initiator, from.ID(), third.ID()),
	} {
		answer := send(tag)
		if len(answer) != len(right) || bytes.Equal(answer, right) || bytes.Equal(answer, send(tag)) || serves(h, from.ID(), given.Root) {
			t.Errorf("%s: the answer is %x, and the root is served: %t", what, answer, serves(h, from.ID(), given.Root))
		}
	}
	if answer := send(given.tag(initiator, from.ID(), at.ID())); !bytes.Equal(answer, right) || !serves(h, from.ID(), given.Root) {
		t.Error("the right proof is refused")
	}
	if serves(h, third.ID(), given.Root) {
		t.Error("the proof counts for another peer")
	}
	h.Issued(share.Share{Cid: given.Root})
	if serves(h, from.ID(), given.Root) {
		t.Error("the proof outlasts its ticket")
	}
}

func TestLoadRevivesNoTicket(t *testing.T) {
	at, err := mocknet.New().GenPeer()
	must.Succeed(t, err)
	defer at.Close()
	h, issued := issuing(t, at)
	read := h.o.Shares
	h.o.Shares = func(ctx context.Context) []share.Share {
		defer h.Issued(share.Share{Cid: issued.Root})
		return read(ctx)
	}
	if h.validTicket(issued.scope) != nil {
		t.Error("a ticket that was withdrawn during Load is live")
	}
}

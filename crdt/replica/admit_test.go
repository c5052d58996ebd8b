package replica_test

import (
	"bytes"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// rawAnswer sends bytes on the private protocol, and returns all that comes back.
func (l *lab) rawAnswer(from host.Host, to *person, request []byte) []byte {
	l.t.Helper()
	if err := from.Connect(l.ctx, peer.AddrInfo{ID: to.host.ID(), Addrs: to.host.Addrs()}); err != nil {
		l.t.Fatal(err)
	}
	s, err := from.NewStream(l.ctx, to.host.ID(), wire.PrivateProtocol)
	if err != nil {
		l.t.Fatal(err)
	}
	defer s.Close()
	s.Write(request)
	s.CloseWrite()
	answer, _ := io.ReadAll(s)
	return answer
}

// strangersRequests returns all that the ninth person can ask, who knows a document's ID and amendments.
func strangersRequests(id commit.ID, amendments []block.Block, from, to peer.ID) map[string][]byte {
	proof, card := wire.Proof(id, from, to), grantTo(9, 0).Card
	forged := wire.Sign(keyOf(9), proof)
	forged.Author = authorOf(offlineKey)
	all := map[string][]byte{
		"compare": wire.AppendCompare(nil, []wire.Digest{{1}, {}}),
		"locate":  wire.AppendLocate(nil, []commit.Author{authorOf(2)}),
		"feed":    append([]byte{byte(wire.Feed)}, (&wire.News{Topic: wire.Topic(id)}).Frame()...),
	}
	for name, r := range map[string]wire.Request{
		"pull":            {Kind: wire.Pull},
		"with amendments": {Kind: wire.Pull, Amendments: amendments},
		"own signer":      {Kind: wire.Pull, Signer: wire.Sign(keyOf(9), proof)},
		"forged signer":   {Kind: wire.Pull, Signer: forged},
		"replayed signer": {Kind: wire.Pull, Signer: wire.Sign(keyOf(offlineKey), wire.Proof(id, to, from))},
		"survey":          {Kind: wire.Survey},
		"push":            {Kind: wire.Push, Have: []commit.ID{id}},
		"redeem":          {Kind: wire.Redeem, Card: &card},
	} {
		r.Topic, r.Proof = wire.Topic(id), proof
		all[name] = r.AppendPrivate(nil)
	}
	return all
}

func TestStrangerLearnsNothingOfPrivateDocuments(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, empty := l.person(1, replica.Options{}), l.person(2, replica.Options{}), l.person(3, replica.Options{})
		a := ann.found(grantTo(2, commit.Write))
		b := bob.copyOf(a)
		l.connect(ann, bob)
		stranger := l.host(9)
		var streams atomic.Int32
		stranger.SetStreamHandler(wire.PrivateProtocol, func(s network.Stream) { streams.Add(1); s.Reset() })
		stranger.SetStreamHandler(wire.Protocol, func(s network.Stream) { streams.Add(1); s.Reset() })
		toEmpty := strangersRequests(a.ID(), a.AmendmentBlocks(l.ctx), stranger.ID(), empty.host.ID())
		for name, request := range strangersRequests(a.ID(), a.AmendmentBlocks(l.ctx), stranger.ID(), ann.host.ID()) {
			if got, want := l.rawAnswer(stranger, ann, request), l.rawAnswer(stranger, empty, toEmpty[name]); !bytes.Equal(got, want) {
				l.t.Errorf("%s: a member answers %x, a node without documents %x", name, got, want)
			}
		}
		edit(l.t, a, set("k", "a private text"))
		within(l.t, time.Second, a, b)
		if err := a.Pull(l.ctx, stranger.ID()); err == nil {
			l.t.Error("a pull from a stranger succeeds")
		}
		time.Sleep(3 * time.Minute) // of virtual time, for comparisons and eviction
		l.rawAnswer(stranger, ann, strangersRequests(a.ID(), nil, stranger.ID(), ann.host.ID())["pull"])
		if n, size := streams.Load(), ann.Stats().MemorySize; n != 0 || size != 0 || len(l.hub.topics) != 0 {
			l.t.Errorf("the stranger was sent %d streams, and had %d bytes loaded; %d topics", n, size, len(l.hub.topics))
		}
	})
}

func TestRemovalProofHoldsNothingLater(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, removed := l.person(1, replica.Options{}), l.host(9)
		a := ann.found(grantTo(9, commit.Manage))
		known := a.AmendmentBlocks(l.ctx)
		amendWith(l.t, a, removing(9))
		amendWith(l.t, a, admitting(3, commit.Write))
		answer := l.rawAnswer(removed, ann, strangersRequests(a.ID(), known, removed.ID(), ann.host.ID())["with amendments"])
		if want := wire.AppendAmendments([]byte{byte(wire.Refused)}, a.AmendmentBlocks(l.ctx)[:2]); !bytes.Equal(answer, want) {
			l.t.Errorf("the answer has %d bytes, the first commit and the removal take %d", len(answer), len(want))
		}
	})
}

func TestFirstCommitOfTheOtherVersionIsRefused(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		secret, first, err := crdt.CreatePrivate(keyOf(1), crdt.PrivateGenesis{Recovery: grantTo(offlineKey, 0).Card})
		public, head, err1 := crdt.Create(keyOf(1), crdt.Genesis{})
		asPublic, err2 := ann.Expect(l.ctx, first.ID, false)
		asPrivate, err3 := bob.Expect(l.ctx, head.ID, true)
		if err := errors.Join(err, err1, err2, err3); err != nil {
			l.t.Fatal(err)
		}
		for _, err := range []error{asPublic.Receive(l.ctx, []block.Block{secret}, first), asPrivate.Receive(l.ctx, []block.Block{public}, head)} {
			if !errors.Is(err, crdt.ErrVersion) {
				l.t.Errorf("got %v", err)
			}
		}
	})
}

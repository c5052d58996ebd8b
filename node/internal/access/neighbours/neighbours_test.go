package neighbours

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func blockOf(text string) block.Block {
	return must.Get(block.New([]byte(text), block.Prefix{Codec: cid.Raw}))
}

func connected(t *testing.T, count int) []host.Host {
	net := must.Get(mocknet.FullMeshConnected(count))
	t.Cleanup(func() { net.Close() })
	return net.Hosts()
}

// screenOn returns the screen of a node that serves all blocks of a store.
func screenOn(t *testing.T, h host.Host, store blockstore.Store) *Screen {
	life := new(lifetime.Lifetime)
	t.Cleanup(func() { life.Close(context.Canceled) })
	s := New(Options{
		Life: life, Host: h, Blocks: store.All, Changed: func(...peer.ID) {}, Logger: slog.New(slog.DiscardHandler),
		Serves: func(ctx context.Context, _ peer.ID, c cid.Cid) bool {
			_, err := store.Size(ctx, c)
			return err == nil
		},
		Recorded: func(context.Context, peer.ID, cid.Cid) bool { return false },
	})
	s.Attach()
	return s
}

func storeWith(t *testing.T, blocks ...block.Block) blockstore.Store {
	store := blockstore.NewMem()
	must.Succeed(t, store.Put(t.Context(), blocks...))
	return store
}

// The bytes were computed from docs/protocols/neighbours.md by another program.
func TestRequestFormat(t *testing.T) {
	c := blockOf("hello").Cid()
	request := requestFor([]cid.Cid{c}, "ann", "bob")
	if got := hex.EncodeToString(bytes.TrimRight(request, "\x00")); got != "4263678126e546c66015bb52a27e54f9f4f7" || len(request) != 576 {
		t.Errorf("a request of %d bytes begins with %s", len(request), got)
	}
	if got := hex.EncodeToString(tag(c.Hash(), responder, "ann", "bob")); got != "70f04a0fad7527d9c4d434aeab3ccbc2" {
		t.Errorf("the answer is %s", got)
	}
}

func TestProofIsMutual(t *testing.T) {
	hosts, here, missing := connected(t, 2), blockOf("here"), blockOf("missing").Cid()
	ann, bob := screenOn(t, hosts[0], storeWith(t)), screenOn(t, hosts[1], storeWith(t, here))
	if got := ann.Cleared(t.Context(), hosts[1].ID(), missing, here.Cid()); !slices.Equal(got, []cid.Cid{here.Cid()}) {
		t.Errorf("cleared %v", got)
	}
	if !bob.Clearance(hosts[0].ID(), here.Cid()).Allows() {
		t.Error("the responder has not taken the initiator's proof")
	}
}

// Eve lacks the CID. Bob has the block, and is connected to her.
func TestForgedAnswers(t *testing.T) {
	b := blockOf("tax return")
	answers := map[string]func(bob peer.ID, eve *Screen, request []byte) []byte{
		"reflected": func(_ peer.ID, _ *Screen, request []byte) []byte { return request[hintSize:][:batchSize*tagSize] },
		"relayed": func(bob peer.ID, eve *Screen, request []byte) []byte {
			return must.Get(eve.challenges.Ask(t.Context(), eve.o.Host, bob, protocolID, request))
		},
		"zeros": func(peer.ID, *Screen, []byte) []byte { return make([]byte, batchSize*tagSize) },
		"short": func(peer.ID, *Screen, []byte) []byte { return []byte{1} },
	}
	for name, answer := range answers {
		hosts := connected(t, 3)
		ann, bob, eve := screenOn(t, hosts[0], storeWith(t)), screenOn(t, hosts[1], storeWith(t, b)), screenOn(t, hosts[2], storeWith(t))
		hosts[2].SetStreamHandler(protocolID, func(s network.Stream) {
			defer s.Close()
			if s.Conn().RemotePeer() != hosts[0].ID() { // Bob asks too, in the background, and perhaps while the test ends
				return
			}
			request := make([]byte, batchSize*entrySize)
			must.Get(io.ReadFull(s, request))
			must.Get(s.Write(answer(hosts[1].ID(), eve, request)))
		})
		if len(ann.Cleared(t.Context(), hosts[2].ID(), b.Cid())) > 0 || bob.Clearance(hosts[2].ID(), b.Cid()).Allows() {
			t.Errorf("%s: it passes for a proof", name)
		}
	}
}

// A gateway's clients may ask for any number of missing blocks during a download.
func TestQuestionsDisplaceNoProof(t *testing.T) {
	hosts, root := connected(t, 2), blockOf("root").Cid()
	s, p := screenOn(t, hosts[0], storeWith(t)), hosts[1].ID()
	s.Heard(p, root)
	for i := range 3 * questionsMax {
		if s.Clearance(p, blockOf(fmt.Sprint(i)).Cid()).Allows() {
			t.Fatal("a full queue clears a CID")
		}
	}
	if !s.Clearance(p, root).Allows() {
		t.Error("the proof is forgotten")
	}
}

// A read keeps the way to its root, however many blocks it passes.
func TestLineageOfLongRead(t *testing.T) {
	s := New(Options{})
	root, folder := blockOf("root").Cid(), blockOf("folder").Cid()
	s.lineage.add(root, []cid.Cid{folder})
	var leaves []cid.Cid
	for i := range 3 * linksMax / 1024 {
		file := blockOf(fmt.Sprint("file", i)).Cid()
		leaves = leaves[:0]
		for k := range 1024 {
			leaves = append(leaves, blockOf(fmt.Sprint(i, k)).Cid())
		}
		s.lineage.add(folder, []cid.Cid{file})
		s.lineage.add(file, leaves)
	}

	var line []cid.Cid
	for _, c := range s.lineage.from(leaves[0]) {
		line = append(line, c)
	}
	if len(line) != 4 || line[3] != root || s.lineage.parents.Len() > linksMax {
		t.Errorf("the line is %v, among %d links", line, s.lineage.parents.Len())
	}
}

func TestIndexIsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		removed, injected := blockOf("removed"), blockOf("injected")
		store := storeWith(t, removed)
		x := newIndex(Options{Life: new(lifetime.Lifetime), Blocks: store.All, Logger: slog.New(slog.DiscardHandler)})
		x.sizeMax = 35 // one block
		has := func(b block.Block) bool { return slices.Contains(x.find(t.Context(), hintOf(b.Cid().Hash())), b.Cid()) }
		if !has(removed) {
			t.Fatal("the first listing lacks a block")
		}
		x.add(injected.Cid())
		if has(injected) || !has(removed) {
			t.Error("a full index has changed")
		}

		must.Succeed(t, store.Delete(t.Context(), removed.Cid()), store.Put(t.Context(), injected))
		synctest.Sleep(relistPause)
		has(injected) // it starts the listing
		synctest.Wait()
		if !has(injected) || has(removed) {
			t.Error("the index is not renewed")
		}
	})
}

// A fetch gives up on a CID that is withheld from all peers, so one that has not been challenged yet must be pending.
func TestQuestionsBeyondTheQueueWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var blocks []block.Block
		for i := range 3 * queueMax {
			blocks = append(blocks, blockOf(fmt.Sprint(i)))
		}
		hosts := connected(t, 2)
		ann, bob := screenOn(t, hosts[0], storeWith(t)), screenOn(t, hosts[1], storeWith(t, blocks...))
		bob.stored.o.Blocks = func(ctx context.Context) iter.Seq2[cid.Cid, error] {
			<-time.After(time.Second) // the first answer waits for this
			return bob.o.Blocks(ctx)
		}

		for i, b := range blocks {
			if got := ann.Clearance(hosts[1].ID(), b.Cid()); got != exchange.Pending {
				t.Fatalf("CID %d: clearance %v, want Pending", i, got)
			}
		}
		for range 3 { // the exchange asks again while it seeks a block
			synctest.Sleep(2 * time.Second)
			for _, b := range blocks {
				ann.Clearance(hosts[1].ID(), b.Cid())
			}
		}
		for i, b := range blocks {
			if !ann.Clearance(hosts[1].ID(), b.Cid()).Allows() {
				t.Fatalf("CID %d is not proven", i)
			}
		}
	})
}

func TestOnlyIdleProofsAndAbsentPeersAreForgotten(t *testing.T) {
	hosts, root := connected(t, 2), blockOf("root").Cid()
	s, p := screenOn(t, hosts[0], storeWith(t)), hosts[1].ID()
	s.Heard(p, root)
	for i := range 2 * knownMax {
		s.Heard(p, blockOf(fmt.Sprint(i)).Cid())
		s.Heard(peer.ID(fmt.Sprint("absent", i)), root)
		if !s.Clearance(p, root).Allows() {
			t.Fatalf("after %d others, the proof in use is forgotten", i)
		}
	}
	if len(s.neighbours) > absentMax+1 {
		t.Errorf("%d neighbours are remembered", len(s.neighbours))
	}
}

package wire_test

import (
	"bufio"
	"bytes"
	"crypto/ed25519"
	"errors"
	"io"
	"reflect"
	"slices"
	"testing"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

func someKey() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)) }

func someBlocks(t testing.TB) []block.Block {
	b, err := commit.Block(bytes.Repeat([]byte{7}, 200))
	if err != nil {
		t.Fatal(err)
	}
	return []block.Block{b, b}
}

func TestSignerHoldsForOneProof(t *testing.T) {
	if s := wire.Sign(someKey(), [32]byte{1}); !s.Verify([32]byte{1}) || s.Verify([32]byte{2}) {
		t.Error("a signature must hold for its proof, and for no other")
	}
}

func TestFeedSkipsUnknownFrames(t *testing.T) {
	want := wire.News{Topic: [32]byte{1}, Heads: []crdt.Head{{ID: commit.ID{2}, Signature: &commit.Signature{3}}}, Blocks: someBlocks(t)}
	in := bufio.NewReader(bytes.NewReader(slices.Concat([]byte{2, 3, 'a', 'b', 'c'}, want.Frame())))
	if got, err := wire.ReadNews(in); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
	if _, err := wire.ReadNews(in); err != io.EOF {
		t.Errorf("at the end: %v", err)
	}
	if _, err := wire.ReadNews(bufio.NewReader(bytes.NewReader([]byte{1, 0xff, 0xff, 0x7f}))); !errors.Is(err, wire.ErrLimit) {
		t.Errorf("a frame of 2 MB: %v", err)
	}
}

// Each message has one encoding, so all that decodes must encode to the same bytes.
func FuzzPrivateMessages(f *testing.F) {
	card := commit.NewCard(someKey(), commit.Person{})
	for _, r := range []wire.Request{
		{Kind: wire.Pull, Commits: 3, Have: []commit.ID{{1}}, Amendments: someBlocks(f)},
		{Kind: wire.Push, Have: []commit.ID{{1}, {2}}, Signer: wire.Sign(someKey(), [32]byte{})},
		{Kind: wire.Redeem, Secret: [32]byte{4}, Card: &card},
		{Kind: wire.Survey},
	} {
		data := r.AppendPrivate(nil)
		if got, err := wire.DecodePrivateRequest(data); err != nil || !reflect.DeepEqual(got, r) {
			f.Errorf("request %v came back as %v: %v", r, got, err)
		}
		f.Add(data)
	}
	f.Add(wire.AppendAmendments(nil, someBlocks(f)))
	f.Add(wire.AppendCompare(nil, []wire.Digest{{1}, {2}}))
	f.Add((&wire.Comparison{Buckets: []int{1, 300}, Summaries: []wire.Summary{{Key: 5}}}).Append(nil))
	f.Add(wire.AppendLocate(nil, []commit.Author{{1}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		same := func(again []byte) {
			if !bytes.Equal(again, data) {
				t.Errorf("%x encodes as %x", data, again)
			}
		}
		if r, err := wire.DecodePrivateRequest(data); err == nil {
			same(r.AppendPrivate(nil))
		}
		if list, err := wire.DecodeAmendments(data); err == nil {
			same(wire.AppendAmendments(nil, list))
		}
		if buckets, err := wire.DecodeCompare(data); err == nil {
			same(wire.AppendCompare(nil, buckets))
		}
		if c, err := wire.DecodeComparison(data); err == nil {
			same(c.Append(nil))
		}
		if members, err := wire.DecodeLocate(data); err == nil {
			same(wire.AppendLocate(nil, members))
		}
	})
}

func FuzzFeedAndAddrs(f *testing.F) {
	f.Add((&wire.News{Heads: []crdt.Head{{Signature: new(commit.Signature)}}, Blocks: someBlocks(f)}).Frame())
	f.Add(wire.AppendAddrs(nil, []ma.Multiaddr{ma.StringCast("/ip4/192.0.2.1/tcp/4001")}))
	f.Fuzz(func(t *testing.T, data []byte) {
		if n, err := wire.ReadNews(bufio.NewReader(bytes.NewReader(data))); err == nil {
			if again, err := wire.ReadNews(bufio.NewReader(bytes.NewReader(n.Frame()))); err != nil || !reflect.DeepEqual(again, n) {
				t.Errorf("news %v came back as %v: %v", n, again, err)
			}
		}
		if lists, err := wire.DecodeAddrs(data, 1); err == nil && len(lists[0]) > wire.AddrsMax {
			t.Errorf("%d addresses", len(lists[0]))
		}
	})
}

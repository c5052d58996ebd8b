package topicsync

import (
	"crypto/ed25519"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

func TestVerifiedHeadVouchesForNoOther(t *testing.T) {
	key, doc := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), commit.ID{1}
	var v verified
	for i := range verifiedMax + 1 {
		id := commit.ID{byte(i)}
		h := wire.Head{ID: id, Author: commit.AuthorOf(key), Signature: *commit.Sign(key, doc, id)}
		forged, foreign := h, h
		forged.Signature[0]++
		foreign.Author[0]++
		if first, again := v.check(doc, h), v.check(doc, h); !first || !again || v.check(doc, forged) || v.check(doc, foreign) || len(v.heads) != min(i+1, verifiedMax) {
			t.Fatalf("head %d: a wrong verdict, or %d remembered", i, len(v.heads))
		}
	}
}

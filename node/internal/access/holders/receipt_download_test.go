package holders

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
)

func TestOldestReceiptsGoFirst(t *testing.T) {
	h, crowded := receiving(t, cid.Undef), numbered(0).Root
	for n := range receiptRootsMax {
		h.written.add(numbered(n+1).Root, "ann")
		h.written.add(crowded, peer.ID(fmt.Sprint(n)))
	}

	if got := h.Downloaders(crowded); len(got) != receiptsMax || !slices.Contains(got, peer.ID(fmt.Sprint(receiptRootsMax-1))) {
		t.Errorf("%d downloaders, want the latest %d", len(got), receiptsMax)
	}
	if len(h.Downloaders(numbered(1).Root)) > 0 || len(h.Downloaders(numbered(2).Root)) != 1 {
		t.Error("the root that has made room is not the one with the oldest receipt")
	}
}

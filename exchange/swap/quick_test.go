package swap

import (
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange/internal/upload"
)

// TestQuick: a peer is quick by what was written to it, not by what failed at once.
func TestQuick(t *testing.T) {
	b, err := block.New([]byte("a block"), block.Prefix{Codec: cid.Raw})
	if err != nil {
		t.Fatal(err)
	}
	for _, failed := range []bool{false, true} {
		m, now := New(Options{}), time.Unix(1e9, 0)
		m.Step(now, PeerUp{Peer: "ann"})
		for range 8 {
			m.Step(now, Received{Peer: "ann", Entries: []Entry{{Cid: b.Cid()}}})
			for _, a := range m.Step(now, Looked{Peer: "ann", Blocks: []Sized{{Cid: b.Cid(), Size: upload.Quantum}}}) {
				if a, ok := a.(Serve); ok {
					m.Step(now, Served{Peer: "ann", Seq: a.Seq, Size: upload.Quantum, Failed: failed})
				}
			}
		}
		if quick := m.peers["ann"].ledger.pipeline.IsQuick(); quick == failed {
			t.Errorf("failed %v: quick is %v", failed, quick)
		}
	}
}

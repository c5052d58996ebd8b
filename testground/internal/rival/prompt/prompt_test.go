package prompt_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p-kad-dht/provider"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/testground/internal/rival/prompt"
)

// flaky finds somebody once, and nobody afterwards: the reprovider is online, and sleeps.
type flaky struct{ asked atomic.Int64 }

func (f *flaky) GetClosestPeers(context.Context, string) ([]peer.ID, error) {
	if f.asked.Add(1) == 1 {
		return []peer.ID{"a", "b"}, nil
	}
	return nil, errors.New("nobody answers")
}

type silent struct{ pb.MessageSender }

// TestClose closes a reprovider that sleeps after an error. Without Settle this hangs.
func TestClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := prompt.New(new(flaky))
		p, err := provider.New(
			provider.WithPeerID("self"), provider.WithRouter(r), provider.WithMessageSender(silent{}),
			provider.WithSelfAddrs(func() []ma.Multiaddr { return nil }),
		)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(1500 * time.Millisecond)
		began := time.Now()
		r.Settle()
		if err := p.Close(); err != nil {
			t.Error(err)
		}
		if took := time.Since(began); took != 500*time.Millisecond {
			t.Errorf("closed after %v, want the rest of the second", took)
		}
	})
}

package carrier

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// A node that wakes from sleep finds its streams timed out, while its connections still look open.
func TestReconnectRepeatsAfterTimeout(t *testing.T) {
	net, err := mocknet.FullMeshConnected(2)
	if err != nil {
		t.Fatal(err)
	}
	defer net.Close()
	own, issuer := net.Hosts()[0], net.Hosts()[1].ID()
	d := New(new(stored.Doc), &station.Station{Options: station.Options{Host: own}})
	ctx := redial.WithPatience(t.Context(), redial.Patience{Limit: time.Hour})
	requests := 0
	err = d.WithReconnect(ctx, peer.AddrInfo{ID: issuer}, func() (bool, error) {
		if requests++; requests > 1 {
			return true, nil
		}
		netpath.Heard(own, own.Network().ConnsToPeer(issuer)[0])
		return true, fmt.Errorf("pull: %w", os.ErrDeadlineExceeded)
	})
	if err != nil || requests != 2 {
		t.Errorf("got %v after %d requests, want success after 2", err, requests)
	}
}

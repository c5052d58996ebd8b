package meshsync

import (
	"testing"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
)

// protector is a host whose connection manager records the protected peers.
type protector struct {
	host.Host
	protections protections
}

func (h protector) ConnManager() connmgr.ConnManager { return h.protections }

type protections struct {
	connmgr.NullConnMgr
	peers map[peer.ID]bool
}

func (c protections) Protect(p peer.ID, _ string) { c.peers[p] = true }

func (c protections) Unprotect(p peer.ID, _ string) bool {
	delete(c.peers, p)
	return false
}

func TestNewNeighboursTakeTheProtectionOfFormerOnes(t *testing.T) {
	protected := make(map[peer.ID]bool)
	m := meshOn(protector{protections: protections{peers: protected}})

	// Each group has one neighbour more than may be protected. A comparison is running with each, so none starts.
	for group := range byte(2) {
		neighbours := make(map[commit.Author]bool)
		for i := range byte(mesh.ConnectionsMax + 1) {
			a := commit.Author{group, i}
			m.partners.all[a] = &partner{id: peer.ID(a[:]), author: a, comparison: comparison{comparing: true}}
			neighbours[a] = true
		}

		m.compareDue(neighbours)

		if len(protected) != mesh.ConnectionsMax {
			t.Errorf("group %d: %d connections are protected, want %d", group, len(protected), mesh.ConnectionsMax)
		}
		for p := range protected {
			if !neighbours[commit.Author([]byte(p))] {
				t.Errorf("group %d: a former neighbour is still protected", group)
			}
		}
	}
}

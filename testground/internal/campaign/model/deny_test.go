//go:build campaign

package model

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/p2pnode/p2pnode/node"
)

// reloadTime is more than a node takes to notice a changed denylist.
const reloadTime = 2 * time.Second

func gatewayOperations() []operation {
	both := []string{owner, holder}
	return []operation{
		{"deny", 1, both, deniable, deny},
		{"browse-pinned", 2, both, unrotted, browsePinned},
	}
}

// unrotted keeps the steps that read all pins from finding damage that the node should find by itself.
func unrotted(m *member, _ *file) bool { return !m.rotted && len(m.damaged) == 0 }

func deniable(m *member, f *file) bool { return unrotted(m, f) && published(m, f) }

// deny lists a block of a pin during a collection and a restart. The checks after the step show that nothing was lost.
func deny(m *member, f *file) {
	p, dir := lastBlock(f), filepath.Join(m.repo, "denylists")
	must(os.MkdirAll(dir, 0o700), "make the folder of denylists")
	must(os.WriteFile(filepath.Join(dir, "model.deny"), []byte("/ipfs/"+p.Cid().String()), 0o600), "write a denylist")
	time.Sleep(reloadTime)
	for range 2 {
		if _, err := m.node.Local().Get(m.ctx(), p.Cid()); !errors.Is(err, node.ErrDenied) {
			violate(gatewayWithholds, "the %s reads the denied %s: %v", m.name, p, err)
		}
		if w := m.request(p, "", denialTime); w.Code != http.StatusGone {
			violate(gatewayWithholds, "the %s's gateway answers %d for the denied %s", m.name, w.Code, p)
		}
		_, err := m.node.GC(m.ctx(), node.GCOptions{})
		must(err, "collect with a denied pin")
		restart(m, f)
	}
	must(os.RemoveAll(dir), "remove the denylist")
	time.Sleep(reloadTime)
}

// browsePinned asks about every block as a gateway does that serves pinned content alone.
func browsePinned(m *member, _ *file) {
	for _, f := range m.files {
		for _, p := range f.blocks {
			served, err := m.node.IsPublished(m.ctx(), p.Cid())
			must(err, "look up %s", p)
			switch {
			case served && !m.open[p]:
				violate(gatewayWithholds, "the %s's gateway takes %s for pinned", m.name, p)
			case !served && published(m, f):
				violate(operationsSucceed, "the %s's gateway does not serve the pinned %s", m.name, p)
			}
		}
	}
}

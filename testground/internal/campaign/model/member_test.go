//go:build campaign

package model

import (
	"maps"
	"net/http"
	"net/netip"
	"os"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/node"
)

// holdings is the model of a repo, or of a backup.
type holdings struct {
	pins      map[*file]bool
	grants    map[*ticket]grant // a ticket that is absent was never known here
	downloads map[*file]pieces  // unfinished, with the blocks that had arrived
	edits     map[string]string // of the document, by key
	keys      map[string]string // IPNS names, by label

	damaged pieces // rotted or lost, and not seen intact since
	open    pieces // may be served to anyone
	// salvaged are blocks of public roots that a backup held in part. Restore may have pinned them.
	salvaged pieces
}

func newHoldings() holdings {
	return holdings{map[*file]bool{}, map[*ticket]grant{}, map[*file]pieces{}, map[string]string{}, map[string]string{}, pieces{}, pieces{}, pieces{}}
}

func (h holdings) clone() holdings {
	return holdings{maps.Clone(h.pins), maps.Clone(h.grants), maps.Clone(h.downloads), maps.Clone(h.edits), maps.Clone(h.keys),
		maps.Clone(h.damaged), maps.Clone(h.open), maps.Clone(h.salvaged)}
}

// kept returns the blocks of pins and live shares.
func (h holdings) kept() pieces {
	kept := make(pieces)
	for f := range h.pins {
		kept.add(f.blocks...)
	}
	for t, g := range h.grants {
		if g == granted && !t.expired() {
			kept.add(t.file.blocks...)
		}
	}
	return kept
}

// member is the owner or the holder: a node and its model.
type member struct {
	*world
	holdings
	name string
	addr netip.Addr
	repo string
	node *node.Node // nil while it is down
	nic  *fabric.NIC

	gateway http.Handler // of the running node; made when it is first needed

	rotted          bool // some file of the repo was damaged, if only in garbage
	rolledBack      bool // the repo was replaced since the last backup to the folder
	folder, tarball *backup
	oldIndex        string // a copy of the derived indexes

	inPlace bool // the running step adds in place
}

func newMember(w *world, name, addr string) *member {
	return &member{world: w, holdings: newHoldings(), name: name, addr: netip.MustParseAddr(addr), repo: w.newPath(name)}
}

func (m *member) other() *member {
	if m == m.owner {
		return m.holder
	}
	return m.owner
}

// start opens the repo, and connects the node to all others.
func (m *member) start() {
	m.nic = m.fabric.NIC(m.addr, fabric.Line{})
	o := m.networked(m.addr, m.nic.Transport())
	o.Repo, o.Bootstrap = m.repo, m.stranger.listener.Addrs()
	o.StorageMax, o.CacheSizeMax = node.StorageMaxMin, 1 // a cache would hide bit rot
	n, err := node.Open(m.ctx(), o)
	require(err, keptIsReadable, "open the %s's repo", m.name)
	m.node = n
	for _, peer := range []*node.Node{m.stranger.listener, m.stranger.asker, m.other().node} {
		if peer != nil {
			must(n.Connect(m.ctx(), peer.Addrs()[0]), "connect the %s", m.name)
		}
	}
	m.settle()
}

func (m *member) stop() {
	n := m.node
	m.node, m.gateway = nil, nil
	must(n.Close(), "close the %s", m.name)
	m.settle()
}

// replaceRepo starts the stopped node on another folder.
func (m *member) replaceRepo(dir string) {
	must(os.RemoveAll(m.repo), "remove the old repo")
	m.repo = dir
	m.start()
}

func restart(m *member, _ *file) {
	m.stop()
	m.start()
}

// has reports whether a block is here. It leaves damaged blocks unread, so that the node has to find
// the damage by itself.
func (m *member) has(p *piece) bool { return !m.damaged[p] && m.reads(p) }

func (m *member) reads(p *piece) bool {
	_, err := m.node.Local().Get(m.ctx(), p.Cid())
	return err == nil
}

// present returns the blocks of f that are here.
func (m *member) present(f *file) pieces {
	here := make(pieces)
	for _, p := range f.blocks {
		if m.has(p) {
			here.add(p)
		}
	}
	return here
}

// publish notes that the user has made f public here.
func (m *member) publish(f *file) {
	m.open.add(f.blocks...)
	m.known.add(f.blocks...)
}

// classify applies the rule of audiences: a block that only private shares hold is not open, and stays
// so after they end.
func (m *member) classify() {
	for t, g := range m.grants {
		if t.kind == private && g == granted && !t.expired() {
			for _, p := range t.file.blocks {
				m.open[p] = m.salvaged[p]
			}
		}
	}
	for f := range m.pins {
		m.publish(f)
	}
	for t, g := range m.grants {
		if t.kind != private && g != withdrawn && !t.swept() {
			m.publish(t.file)
		}
	}
}

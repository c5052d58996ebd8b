//go:build campaign

package model

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/node"
)

func (m *member) addFile(f *file, o node.AddOptions) {
	var err error
	if m.inPlace {
		_, err = m.addInPlace(f, o)
	} else {
		_, err = f.add(m.ctx(), m.node, o)
	}
	must(err, "add %s", f)
	for _, p := range f.blocks {
		delete(m.damaged, p) // an add repairs
	}
}

func add(m *member, f *file) {
	m.addFile(f, node.AddOptions{Name: f.name()})
	m.pins[f] = true
}

// unshared reports whether no ticket was ever issued for a block of f. An unpinned add of such a block
// promises no audience.
func unshared(m *member, f *file) bool { return !m.ticketed().touches(f) }

func addUnpinned(m *member, f *file) {
	m.addFile(f, node.AddOptions{NoPin: true})
	m.publish(f)
}

// pinnable reports whether f is here, or is pinned by the other member.
func pinnable(m *member, f *file) bool {
	return !m.pins[f] && (len(m.present(f)) == len(f.blocks) || published(m.other(), f))
}

func pin(m *member, f *file) {
	ctx, cancel := m.within(patience)
	defer cancel()
	_, err := m.node.PinWithPrivate(ctx, f.path(), f.name(), nil)
	must(err, "pin %s", f)
	m.pins[f] = true
	delete(m.downloads, f)
}

func pinned(m *member, f *file) bool { return m.pins[f] }

func unpin(m *member, f *file) {
	must(m.node.Unpin(m.ctx(), f.root), "unpin %s", f)
	delete(m.pins, f)
}

// mayBeStuck reports whether the node may refuse to remove blocks, because it cannot read a DAG.
func (m *member) mayBeStuck() bool {
	return slices.ContainsFunc(m.blocks, func(p *piece) bool { return m.damaged[p] && len(p.children) > 0 })
}

func collect(m *member, _ *file) {
	if _, err := m.node.GC(m.ctx(), node.GCOptions{}); !m.mayBeStuck() {
		must(err, "collect garbage")
	}
}

const fillerSize = 4 << 20 // bytes

func writeFiller(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "filler")
	if err := os.WriteFile(path, randomBytes(0, fillerSize), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// evict writes to a full repo, which then evicts all that it can. Reaching StorageMax with blocks would
// take seconds, so hard links of one file inflate the index, which counts towards the limit.
func evict(m *member, _ *file) {
	for i := range int(node.StorageMaxMin)/fillerSize + 1 {
		link := filepath.Join(m.repo, "blocks", "index", fmt.Sprint("filler-", i))
		must(os.Link(m.filler, link), "fill the repo")
		defer os.Remove(link)
	}
	before := m.node.Stats().CollectedBytes
	_, err := m.node.Add(m.ctx(), bytes.NewReader(fmt.Append(nil, "no room for ", m.next())), node.AddOptions{NoPin: true})
	if !errors.Is(err, disk.ErrFull) {
		violate(operationsSucceed, "add to a full repo: got %v, want %v", err, disk.ErrFull)
	}
	if m.node.Stats().CollectedBytes > before {
		m.seen[seenEviction]++
	}
}

func stored(m *member, f *file) bool { return m.has(f.blocks[0]) }

func rootBlock(f *file) *piece      { return f.blocks[0] }
func lastBlock(f *file) *piece      { return f.blocks[len(f.blocks)-1] }
func firstInnerNode(f *file) *piece { return f.blocks[1] } // other files have it too

func rot(choose func(*file) *piece) func(*member, *file) {
	return func(m *member, f *file) {
		p := choose(f)
		copies, err := flipBit(m.repo, p.RawData())
		must(err, "damage %s", p)
		if copies == 0 && m.has(p) && !m.refers(p) {
			violate(operationsSucceed, "damage %s: it is in no segment", p)
		}
		if copies == 0 {
			return
		}
		m.damaged[p], m.rotted = true, true
		for g, arrived := range m.downloads {
			if arrived[p] {
				delete(m.downloads, g) // the blocks below p are cut off
			}
		}
	}
}

// verify checks that every kept block is readable afterwards, or was reported.
func verify(m *member, _ *file) {
	reported := make(pieces)
	_, err := m.node.Verify(m.ctx(), node.VerifyOptions{Problem: func(p node.VerifyProblem) {
		if c, err := cid.Decode(p.Cid); err == nil && !p.Repaired && m.find(c) != nil {
			reported.addTree(m.find(c)) // the node cannot name the blocks below a lost one
		}
	}})
	must(err, "verify")
	kept := m.kept()
	for _, p := range m.blocks {
		switch {
		case !m.damaged[p]:
		case m.reads(p):
			delete(m.damaged, p)
		case kept[p] && !reported[p]:
			violate(damageIsReported, "the %s cannot read %s, and verify did not report it", m.name, p)
		}
	}
}

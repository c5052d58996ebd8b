//go:build campaign

package model

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"maps"
	"os"
	"strings"
	"testing/iotest"

	"github.com/p2pnode/p2pnode/node"
)

// backup is a folder or a tar, and its model. The model's damaged blocks are those that it may lack.
type backup struct {
	holdings
	path   string
	intact pieces // the kept blocks that it must hold
	split  bool   // it has a document that the repo could not merge
}

// form is how a backup is given to Restore.
type form int

const (
	asFolder form = iota
	asTar
	asTarGz
)

func (m *member) backupAs(how form) *backup {
	if how == asFolder {
		return m.folder
	}
	return m.tarball
}

func saved(how form) func(*member, *file) bool {
	return func(m *member, _ *file) bool { return m.backupAs(how) != nil }
}

// snapshot returns the model of a backup that was just made on top of the blocks in old.
func (m *member) snapshot(path string, old pieces) *backup {
	b := &backup{holdings: m.clone(), path: path, intact: m.kept()}
	maps.DeleteFunc(b.damaged, func(p *piece, _ bool) bool { return old[p] && b.intact[p] })
	maps.DeleteFunc(b.intact, func(p *piece, _ bool) bool { return b.damaged[p] })
	for f := range b.pins {
		if b.damaged.touches(f) {
			delete(b.pins, f)
			b.salvaged.add(f.blocks...)
		}
	}
	for t, g := range b.grants {
		if g == granted && b.damaged.touches(t.file) {
			b.grants[t] = doubtful
			if t.kind != private {
				b.salvaged.add(t.file.blocks...)
			}
		}
	}
	return b
}

// backUp updates the member's one backup folder.
func backUp(m *member, f *file) {
	path, old := m.newPath("backup"), pieces{}
	if m.folder != nil {
		path, old = m.folder.path, m.folder.intact
	}
	err := m.take(path, "")
	if errors.Is(err, node.ErrBackupAhead) && m.rolledBack {
		restore(asFolder)(m, f) // as the error advises
		m.classify()
		err = m.take(path, "")
	}
	if errors.Is(err, node.ErrBackupAhead) && m.folder.split { // the refusal keeps the only copy of that history
		path, old = m.newPath("backup"), pieces{}
		err = m.take(path, "")
	}
	m.checkVerdict(err)
	m.folder, m.rolledBack = m.snapshot(path, old), false
	m.checkBackup(m.folder)
}

// take runs a backup to a folder. If cutAt is not empty, the stream breaks where that text begins.
func (m *member) take(path, cutAt string) error {
	folder, err := node.OpenBackup(path)
	if err != nil {
		return err
	}
	var tar bytes.Buffer
	end := cmp.Or(m.node.Backup(m.ctx(), &tar, folder.Have()), io.EOF)
	if cutAt != "" {
		tar.Truncate(bytes.Index(tar.Bytes(), []byte(cutAt)))
		end = io.ErrClosedPipe
	}
	_, err = folder.Take(io.MultiReader(&tar, iotest.ErrReader(end)))
	return err
}

// cutBackup interrupts a backup between the blocks and the state. The former backup must still be whole.
func cutBackup(m *member, _ *file) {
	if err := m.take(m.folder.path, "state/"); err == nil {
		violate(damageIsReported, "a backup that was cut off succeeded")
	}
	for p, open := range m.open {
		m.folder.open[p] = m.folder.open[p] || open // the new segments have arrived
	}
	m.checkBackup(m.folder)
}

// archive writes a new tar.
func archive(m *member, _ *file) {
	out, err := os.Create(m.newPath("archive") + ".tar")
	must(err, "create an archive")
	defer out.Close()
	m.checkVerdict(m.node.Backup(m.ctx(), out, nil))
	m.tarball = m.snapshot(out.Name(), nil)
	m.checkBackup(m.tarball)
}

// checkVerdict checks that a backup fails if the source has lost kept blocks, and only if it has decayed.
func (m *member) checkVerdict(err error) {
	if m.rotted && errors.Is(err, node.ErrSourceDamaged) {
		return
	}
	must(err, "back up the %s", m.name)
	kept := m.kept()
	for _, p := range m.blocks {
		if kept[p] && m.damaged[p] && !m.reads(p) {
			violate(damageIsReported, "the %s cannot read %s, and its backup succeeded", m.name, p)
		}
	}
}

// checkBackup restores a backup into an empty repo. It runs after each step that writes to one.
func (m *member) checkBackup(b *backup) {
	dir := m.newPath("trial")
	defer os.RemoveAll(dir)
	n := m.restoreNew(dir, b.path)
	defer n.Close()
	m.checkBlocks(n, b.intact, nil, backupIsComplete, "the backup")
	m.checkHoldings(n, b.holdings, backupIsComplete, "the backup")
}

// restoreNew makes a repo in dir from a backup, with its key. The caller closes the node.
func (m *member) restoreNew(dir, path string) *node.Node {
	n, err := node.Open(m.ctx(), node.Options{Repo: dir, Offline: true})
	must(err, "make a repo")
	if _, err = n.Restore(m.ctx(), []string{path}, node.RestoreOptions{Key: true, Settings: true}); err != nil {
		n.Close()
	}
	require(err, backupIsComplete, "restore the backup of the %s", m.name)
	m.resumeShares(n)
	return n
}

// resumeShares confirms the tickets that a restore has paused.
func (m *member) resumeShares(n *node.Node) {
	for s, err := range n.Shares(m.ctx()) {
		if err == nil && s.Paused {
			err = n.ResumeShare(m.ctx(), s.Cid)
		}
		if !errors.Is(err, node.ErrNotShared) { // it may have expired meanwhile
			require(err, backupIsComplete, "resume the shares of the %s", m.name)
		}
	}
}

func (b *backup) pathAs(how form) string {
	if how != asTarGz {
		return b.path
	}
	path, err := compress(b.path)
	must(err, "compress the archive")
	return path
}

// restore merges a backup into the running node. A withdrawal on either side holds.
func restore(how form) func(*member, *file) {
	return func(m *member, _ *file) {
		b := m.backupAs(how)
		before := m.kept()
		note := func(text string) { b.split = b.split || strings.Contains(text, "split before a compaction") }
		_, err := m.node.Restore(m.ctx(), []string{b.pathAs(how)}, node.RestoreOptions{Note: note})
		require(err, backupIsComplete, "restore into the %s", m.name)
		m.confirmMembers()
		m.resumeShares(m.node)
		maps.Copy(m.pins, b.pins)
		maps.Copy(m.edits, b.edits)
		maps.Copy(m.keys, b.keys)
		maps.Copy(m.salvaged, b.salvaged)
		for t, g := range b.grants {
			if m.grants[t] == 0 || g == withdrawn {
				m.adopt(t, g)
			}
		}
		for _, p := range m.blocks {
			m.open[p] = m.open[p] || b.open[p]
			switch {
			case b.intact[p] && m.kept()[p]:
				delete(m.damaged, p) // restore repairs
			case b.damaged[p] && !before[p]:
				m.damaged[p], m.rotted = true, true
			}
		}
	}
}

func (m *member) adopt(t *ticket, g grant) {
	if g == granted && t.ended {
		g = doubtful // the holder may remember the refusal
	}
	m.grants[t] = g
}

// recoverFrom replaces a lost repo by a new one, into which a backup is restored.
func recoverFrom(how form) func(*member, *file) {
	return func(m *member, _ *file) {
		b, dir := m.backupAs(how), m.newPath(m.name)
		m.stop()
		must(m.restoreNew(dir, b.pathAs(how)).Close(), "close the new repo")
		m.rollBack(b, dir)
	}
}

// openBackup replaces a lost repo by a copy of the backup folder.
func openBackup(m *member, _ *file) {
	dir := m.newPath(m.name)
	must(copyFolder(m.folder.path, dir), "copy the backup")
	m.stop()
	m.rollBack(m.folder, dir)
}

// rollBack starts the stopped node on a repo that holds what b does.
func (m *member) rollBack(b *backup, dir string) {
	for t := range m.grants {
		t.ended = t.ended || b.grants[t] == 0
	}
	m.holdings, m.rolledBack = b.clone(), true
	for t, g := range b.grants {
		m.adopt(t, g)
	}
	m.replaceRepo(dir)
	m.resumeShares(m.node) // those of an interrupted backup are paused
	m.confirmMembers()
}

// confirmMembers lets the member edit the documents that it has restored.
func (m *member) confirmMembers() {
	for _, d := range documentsOf(m.node).Docs() {
		_, err := d.Confirm(m.ctx())
		require(err, backupIsComplete, "confirm the members of a document of the %s", m.name)
	}
}

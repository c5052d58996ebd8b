//go:build campaign

package model

import (
	"bytes"
	"errors"
	"os"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/node"
)

// batchBlocks is after how many blocks an add stores what it has collected.
const batchBlocks = 1024

// image returns the files as kill -9 would leave them: a copy made while every other goroutine is
// idle. Nothing that Close writes reaches the copy.
func (m *member) image() string {
	synctest.Wait()
	dir := m.newPath(m.name)
	must(copyFolder(m.repo, dir), "copy the repo")
	return dir
}

func (m *member) reviveFrom(image string) {
	m.stop()
	m.replaceRepo(image)
}

func kill(m *member, _ *file) { m.reviveFrom(m.image()) }

// killShare kills a share after it has stored the blocks of f, and before it has a root or a ticket.
func killShare(m *member, f *file) {
	a := m.node.NewAdd(node.AddOptions{Profile: profile(), Share: &node.ShareOptions{}})
	must(f.write(m.ctx(), a, "first"), "add %s", f)
	_, err := a.File(m.ctx(), "zeros", bytes.NewReader(make([]byte, batchBlocks*chunkSize)), 0, time.Time{})
	must(err, "fill a batch")
	image := m.image()
	if m.has(lastBlock(f)) {
		m.seen[seenUnissued]++
	}
	a.Abort()
	m.unissued.add(f.blocks...)
	m.reviveFrom(image)
}

func savedWithPin(m *member, _ *file) bool { return m.folder != nil && len(m.folder.pins) > 0 }

// killRestore kills a restore into a new repo when it has made its first pin, and runs it again.
func killRestore(m *member, _ *file) {
	m.stop()
	must(os.RemoveAll(m.repo), "remove the old repo")
	n, err := node.Open(m.ctx(), node.Options{Repo: m.repo, Offline: true})
	must(err, "make a repo")
	image := ""
	_, err = n.Restore(m.ctx(), []string{m.folder.path}, node.RestoreOptions{Key: true, Pinned: func(node.Pin) {
		if image == "" {
			image = m.image()
		}
	}})
	must(errors.Join(err, n.Close()), "restore the backup of the %s", m.name)
	if image == "" {
		violate(backupIsComplete, "the restore of the %s made no pin", m.name)
	}
	must(m.restoreNew(image, m.folder.path).Close(), "close the new repo")
	m.rollBack(m.folder, image)
}

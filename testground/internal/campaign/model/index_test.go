//go:build campaign

package model

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/node"
)

// indexOperations disturb the derived indexes, which decide privacy and removals. The checks after each step show that
// nothing has changed.
func indexOperations() []operation {
	both := []string{owner, holder}
	return []operation{
		{"index-rot", 1, both, nil, whileStopped(rotIndex)},
		{"index-save", 1, both, nil, whileStopped(saveIndex)},
		{"index-restore", 1, both, func(m *member, _ *file) bool { return m.oldIndex != "" }, whileStopped(restoreIndex)},
		{"index-half", 1, both, nil, whileStopped(halfIndex)},
	}
}

func TestIndexScripts(t *testing.T) {
	r := newRunner(t)
	for _, script := range []string{
		"owner add 0; owner share 0; owner index-save; owner unpin 0; owner index-restore; owner index-rot; holder get 0",
		"owner share 0; owner index-save; owner add 0; owner index-restore; owner withdraw 0; owner share-in-place 9; owner index-half; owner kill",
	} {
		r.check(t, mustParse(t, script))
	}
}

func whileStopped(f func(m *member, index string)) func(*member, *file) {
	return func(m *member, _ *file) {
		m.stop()
		f(m, filepath.Join(m.repo, "derived"))
		m.start()
	}
}

func rotIndex(m *member, index string) {
	seal, err := os.ReadFile(filepath.Join(index, "seal"))
	must(err, "read the seal")
	seal[m.next()*97%len(seal)]++
	must(os.WriteFile(filepath.Join(index, "seal"), seal, 0o600), "damage the seal")
}

func saveIndex(m *member, index string) {
	m.oldIndex = m.newPath("index")
	must(os.Rename(index, m.oldIndex), "take the index away")
}

// restoreIndex leaves an outdated index, as an earlier release does.
func restoreIndex(m *member, index string) {
	must(os.RemoveAll(index), "remove the index")
	must(os.Rename(m.oldIndex, index), "put an old index back")
	m.oldIndex = ""
}

// halfIndex ends a rebuild half way: a node without a network indexes the labels, but counts no root.
func halfIndex(m *member, index string) {
	must(os.RemoveAll(index), "remove the index")
	n, err := node.Open(m.ctx(), node.Options{Repo: m.repo, Offline: true})
	must(err, "open the repo")
	must(n.Close(), "close the repo")
}

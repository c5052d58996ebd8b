package model

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/mfs"
	"github.com/p2pnode/p2pnode/node"
)

// A file in MFS has a receipt in the shared document, as an attachment has. Its name is unique and decides its content.
// Its folder is not modelled, since a restore puts a tree below /restored-CID.
const notePrefix = "MFS has "

func mfsOperations() []operation {
	both := []string{owner, holder}
	return []operation{
		{"mfs-write", 2, both, nil, writeNote},
		{"mfs-move", 1, both, hasNote, moveNote},
		{"mfs-remove", 1, both, hasNote, removeNote},
		{"mfs-link-private", 1, both, withheld, linkPrivate},
	}
}

// noteOf returns the content of a file, which has two leaves.
func noteOf(name string) []byte { return bytes.Repeat([]byte(name+"\n"), 300_000/len(name)) }

func (h holdings) notes() (names []string) {
	for _, key := range slices.Sorted(maps.Keys(h.edits)) {
		if name, ok := strings.CutPrefix(key, notePrefix); ok {
			names = append(names, name)
		}
	}
	return names
}

func hasNote(m *member, _ *file) bool { return len(m.notes()) > 0 }

func writeNote(m *member, _ *file) {
	name, files := fmt.Sprint("note-", m.next()), mfs.New(m.node)
	content, o := noteOf(name), mfs.WriteOptions{Create: true, Parents: true}
	must(files.Write(m.ctx(), "/notes/"+name, bytes.NewReader(content[:99]), o), "create %s", name)
	o.Offset = 99
	must(files.Write(m.ctx(), "/notes/"+name, bytes.NewReader(content[99:]), o), "append to %s", name)
	d, err := m.document(m.node)
	must(err, "open the document")
	_, err = d.Update(m.ctx(), func(tx *crdt.Tx) error { tx.Set(notePrefix+name, "stored"); return nil })
	must(err, "write a receipt")
	m.edits[notePrefix+name] = "stored"
}

func moveNote(m *member, _ *file) {
	name, files, folder := m.notes()[0], mfs.New(m.node), fmt.Sprint("/folder-", m.next())
	must(files.Mkdir(m.ctx(), folder, false, nil), "make %s", folder)
	must(files.Move(m.ctx(), m.pathsInMFS(m.node, "/", operationsSucceed)[name], folder), "move %s", name)
}

func removeNote(m *member, _ *file) {
	name := m.notes()[0]
	must(mfs.New(m.node).Remove(m.ctx(), m.pathsInMFS(m.node, "/", operationsSucceed)[name], mfs.FileOnly), "remove %s", name)
	delete(m.edits, notePrefix+name)
}

// linkPrivate tries to take a private file into MFS. The checks after the step show that it has stayed private.
func linkPrivate(m *member, f *file) {
	if !m.has(f.blocks[0]) || m.node.CheckPublic(m.ctx(), f.root) == nil {
		return
	}
	if err := mfs.New(m.node).Offline().Link(m.ctx(), f.root, "", "/private", mfs.CopyOptions{}); err == nil {
		violate(gatewayWithholds, "MFS has taken the private %s", f)
	}
}

// pathsInMFS returns a path of each file below a folder, by name.
func (w *world) pathsInMFS(n *node.Node, folder string, i invariant) map[string]string {
	entries, err := mfs.New(n).Offline().List(w.ctx(), folder, true)
	require(err, i, "list %s in MFS", folder)
	paths := make(map[string]string)
	for _, e := range entries {
		if p := path.Join(folder, e.Name); e.Folder {
			maps.Copy(paths, w.pathsInMFS(n, p, i))
		} else {
			paths[e.Name] = p
		}
	}
	return paths
}

// checkMFS checks that a node stores the files for which it has receipts, and lets MFS read them.
func (w *world) checkMFS(n *node.Node, h holdings, i invariant, who string) {
	paths := w.pathsInMFS(n, "/", i)
	for _, name := range h.notes() {
		var got []byte
		err := mfs.New(n).Offline().Read(w.ctx(), paths[name], 0, -1, func(r io.Reader, _ int64) (err error) {
			got, err = io.ReadAll(r)
			return err
		})
		require(err, i, "%s lacks %s in MFS", who, name)
		if !bytes.Equal(got, noteOf(name)) {
			violate(i, "%s has other bytes for %s in MFS", who, name)
		}
	}
}

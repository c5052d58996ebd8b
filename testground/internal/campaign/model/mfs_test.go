//go:build campaign

package model

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/adapter"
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
	name := fmt.Sprint("note-", m.next())
	m.mustRPC("files/write?create=true&parents=true&arg=/notes/"+name, entry{path: name, data: noteOf(name)[:99]})
	m.mustRPC("files/write?offset=99&arg=/notes/"+name, entry{path: name, data: noteOf(name)[99:]})
	d, err := m.document(m.node)
	must(err, "open the document")
	_, err = d.Update(m.ctx(), func(tx *crdt.Tx) error { tx.Set(notePrefix+name, "stored"); return nil })
	must(err, "write a receipt")
	m.edits[notePrefix+name] = "stored"
}

func moveNote(m *member, _ *file) {
	name, folder := m.notes()[0], fmt.Sprint("/folder-", m.next())
	m.mustRPC("files/mkdir?arg=" + folder)
	m.mustRPC("files/mv?arg=" + m.pathsInMFS(m.node, "/", operationsSucceed)[name] + "&arg=" + folder)
}

func removeNote(m *member, _ *file) {
	name := m.notes()[0]
	m.mustRPC("files/rm?arg=" + m.pathsInMFS(m.node, "/", operationsSucceed)[name])
	delete(m.edits, notePrefix+name)
}

// linkPrivate tries to take a private file into MFS. The checks after the step show that it has stayed private.
func linkPrivate(m *member, f *file) {
	if !m.has(f.blocks[0]) || adapter.Of(m.node).CheckPublic(m.ctx(), f.root) == nil {
		return
	}
	if _, err := m.rpc("files/cp?offline=true&arg=/ipfs/" + f.root.String() + "&arg=/private"); err == nil {
		violate(gatewayWithholds, "MFS has taken the private %s", f)
	}
}

// pathsInMFS returns a path of each file below a folder, by name.
func (w *world) pathsInMFS(n *node.Node, folder string, i invariant) map[string]string {
	body, err := w.rpcOf(n, "files/ls?offline=true&long=true&arg="+folder)
	require(err, i, "list %s in MFS", folder)
	const typeFolder = 1
	var listing struct {
		Entries []struct {
			Name string
			Type int
		}
	}
	require(json.Unmarshal([]byte(body), &listing), i, "read the listing of %s", folder)
	paths := make(map[string]string)
	for _, e := range listing.Entries {
		if p := path.Join(folder, e.Name); e.Type == typeFolder {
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
		got, err := w.rpcOf(n, "files/read?offline=true&arg="+paths[name])
		require(err, i, "%s lacks %s in MFS", who, name)
		if got != string(noteOf(name)) {
			violate(i, "%s has other bytes for %s in MFS", who, name)
		}
	}
}

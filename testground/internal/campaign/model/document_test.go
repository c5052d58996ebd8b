//go:build campaign

package model

import (
	"fmt"
	"strings"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/node"
)

const documentName = "notes"

// createDocument makes the one document, which owner and holder both edit.
func (w *world) createDocument() {
	ctx, cancel := w.within(patience)
	defer cancel()
	docs, err := w.owner.node.Docs()
	must(err, "open the owner's documents")
	d, err := docs.CreatePublic(ctx, documentName)
	must(err, "create the document")
	w.noteCommit("the document's ID", d.ID())
	invitation, err := d.Share(ctx, commit.Write)
	must(err, "share the document")
	docs, err = w.holder.node.Docs()
	must(err, "open the holder's documents")
	_, err = docs.Join(ctx, invitation, documentName)
	must(err, "join the document")
	heads, err := d.Heads(ctx)
	must(err, "read the heads")
	for _, id := range heads {
		w.noteCommit("the ID of an early commit", id)
	}
}

func (w *world) noteCommit(what string, id commit.ID) {
	w.secrets = append(w.secrets, secret{what, id[:]}, secret{what, []byte(id.String())})
}

func (w *world) document(n *node.Node) (*replica.Doc, error) {
	docs, err := n.Docs()
	if err != nil {
		return nil, err
	}
	return docs.Open(w.ctx(), documentName)
}

// edit sets a new key, and waits until the other member has it.
func edit(m *member, _ *file) {
	ctx, cancel := m.within(patience)
	defer cancel()
	d, err := m.document(m.node)
	must(err, "open the document")
	key := fmt.Sprint("key-", m.next())
	value := fmt.Sprintf("confidential %s of the %s", key, m.name)
	id, err := d.Update(ctx, func(tx *crdt.Tx) error { tx.Set(key, value); return nil })
	must(err, "edit the document")
	m.edits[key] = value
	m.noteCommit("the ID of a commit", id)
	m.secrets = append(m.secrets, secret{"the text of an edit", []byte(value)})
	d, err = m.document(m.other().node)
	must(err, "open the other member's document")
	must(d.Wait(ctx, id), "wait for the edit at the %s", m.other().name)
	m.other().edits[key] = value
}

func (w *world) checkEdits(n *node.Node, edits map[string]string, i invariant, who string) {
	d, err := w.document(n)
	require(err, i, "%s lacks the document", who)
	view, err := d.View(w.ctx())
	require(err, i, "%s cannot read the document", who)
	for key, value := range edits {
		if view[key] != value {
			violate(i, "%s has %.80v for %s of the document, want %.80q", who, view[key], key, value)
		}
		if strings.HasPrefix(key, pastePrefix) {
			w.checkFormats(n, d.ID(), key, value, i, who)
		}
	}
}

//go:build campaign

package model

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// workspaceName names a workspace that each member has for itself, like the document teamName. Each guest leaves one
// more document in it.
const workspaceName = "office"

// workspaceOperations returns the rows of operations for workspaces.
func workspaceOperations() []operation {
	both := []string{owner, holder}
	return []operation{
		{"workspace-visit", 1, both, nil, visitWorkspace(collect)},
		{"workspace-kill", 1, both, nil, visitWorkspace(kill)},
	}
}

func (m *member) workspace() *replica.Workspace {
	docs := documentsOf(m.node)
	w, err := docs.Workspace(m.ctx(), workspaceName)
	if errors.Is(err, replica.ErrUnknown) {
		w, err = docs.CreateWorkspace(m.ctx(), workspaceName, replica.PrivateOptions{Recovery: replica.RecoveryKey{}.Card()})
	}
	must(err, "open the workspace")
	m.noteCommit("the ID of a workspace", w.Index().ID())
	return w
}

// visitWorkspace has a guest join, read everything and add a document. afterwards follows the guest's removal, which
// needs no recovery key.
func visitWorkspace(afterwards func(*member, *file)) func(*member, *file) {
	return func(m *member, _ *file) {
		v := m.newVisit()
		defer v.guest.Close()
		name, key := v.joinWorkspace()
		open := func() *replica.Doc {
			d, err := m.workspace().Open(m.ctx(), name)
			require(err, keptIsReadable, "open the guest's document")
			return d
		}
		blob := v.attachUnread(open())

		_, pending, err := m.workspace().Remove(m.ctx(), v.guestDocs.Author(), replica.WorkspaceRemoveOptions{})
		must(err, "remove the guest from the workspace")
		if len(pending) > 0 {
			violate(removalHolds, "the removal of the creator of %s leaves %v", name, pending)
		}
		afterwards(m, nil)
		v.checkUnserved(blob)

		if !v.shows(open(), key) {
			violate(keptIsReadable, "the removal has voided the earlier edit of a connected member")
		}
		for _, d := range v.openAll(m.workspace()) {
			v.checkShutOut(d, v.guestDocs)
		}
	}
}

// joinWorkspace returns the name of the guest's new document, and the key of its edit.
func (v *visit) joinWorkspace() (name, key string) {
	t, err := v.workspace().Index().Share(v.ctx(), commit.Write)
	must(err, "share the workspace")
	_, err = v.guest.JoinDoc(v.ctx(), t, workspaceName)
	must(err, "join the workspace")
	w, err := v.guestDocs.Workspace(v.ctx(), workspaceName)
	must(err, "open the guest's workspace")
	for _, d := range v.openAll(w) {
		if view, _ := d.View(v.ctx()); len(view) == 0 {
			violate(keptIsReadable, "a new member cannot read a document of the %s", v.name)
		}
	}

	name = fmt.Sprint("private board ", v.next())
	d, err := w.Create(v.ctx(), name)
	must(err, "add a document to the workspace")
	v.secrets = append(v.secrets, secret{"a name in a workspace", []byte(name)})
	return name, v.write(d)
}

func (v *visit) openAll(w *replica.Workspace) (docs []*replica.Doc) {
	list, err := w.Docs(v.ctx())
	must(err, "list the workspace")
	for _, entry := range list {
		d, err := w.Open(v.ctx(), entry.Name)
		require(err, keptIsReadable, "open %s", entry.Name)
		docs = append(docs, d)
	}
	return docs
}

// attachUnread adds an attachment of which the guest has the key, but not the blocks.
func (v *visit) attachUnread(d *replica.Doc) commit.Blob {
	blob, err := v.node.Attach(v.ctx(), bytes.NewReader(make([]byte, 1000)), "unread")
	must(err, "attach a file")
	_, err = d.Update(v.ctx(), func(tx *crdt.Tx) error { tx.Set("file", blob); return nil })
	must(err, "edit the guest's document")
	must(d.Sync(v.ctx()), "sync the guest's document")
	return blob
}

func (v *visit) checkUnserved(blob commit.Blob) {
	must(v.guest.Connect(v.ctx(), v.node.Addrs()[0]), "connect the guest")
	ctx, cancel := v.within(denialTime)
	defer cancel()
	a, err := v.guest.OpenAttachment(ctx, blob)
	if err != nil {
		return
	}
	defer a.Close()
	if _, err := io.ReadAll(a); err == nil {
		violate(removalHolds, "a removed creator is served an attachment")
	}
}

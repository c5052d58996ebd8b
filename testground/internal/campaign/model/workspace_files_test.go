//go:build campaign

package model

import (
	"bytes"
	"fmt"
	"io"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/pagefiles"
	"github.com/p2pnode/p2pnode/node"
)

// moveOperations returns the rows of operations that copy, export and import pages.
func moveOperations() []operation {
	both := []string{owner, holder}
	return []operation{
		{"workspace-move", 1, both, nil, movePage(collect)},
		{"workspace-move-kill", 1, both, nil, movePage(kill)},
	}
}

// movePage copies a document with an attachment into a workspace, and that through plain files into another. halfway
// happens after each step, once its source is forgotten.
func movePage(halfway func(*member, *file)) func(*member, *file) {
	return func(m *member, _ *file) {
		terms := replica.PrivateOptions{Recovery: replica.RecoveryKey{}.Card()}
		content := fmt.Append(nil, "private attachment of a page that moves ", m.next())
		m.secrets = append(m.secrets, secret{"an imported attachment", content})
		source, err := documentsOf(m.node).CreatePrivate(m.ctx(), "", terms)
		must(err, "create a document")
		blob, err := m.node.Attach(m.ctx(), bytes.NewReader(content), "file")
		must(err, "attach a file")
		_, err = source.Update(m.ctx(), func(tx *crdt.Tx) error { tx.Set("file", blob); return nil })
		must(err, "edit the document")

		first, err := documentsOf(m.node).CreateWorkspace(m.ctx(), "", terms)
		must(err, "create a workspace")
		_, err = first.Copy(m.ctx(), source, "page")
		must(err, "copy the document")
		must(documentsOf(m.node).Forget(m.ctx(), source.ID().String()), "forget the document")
		halfway(m, nil)

		dir := m.newPath("export")
		first = m.reopenWorkspace(first)
		_, err = pagefiles.WriteFolder(dir, pagefiles.Export(m.ctx(), m.node, first, pagefiles.Whole))
		require(err, keptIsReadable, "export a copied page")
		must(first.Forget(m.ctx()), "forget the workspace")
		second, err := documentsOf(m.node).CreateWorkspace(m.ctx(), "", terms)
		must(err, "create a workspace")
		_, err = pagefiles.Import(m.ctx(), m.node, second, documentsOf(m.node).Author(), pagefiles.ReadFolder(dir))
		must(err, "import the page")
		halfway(m, nil)

		second = m.reopenWorkspace(second)
		if got := m.readPageAttachment(m.node, second); !bytes.Equal(got, content) {
			violate(keptIsReadable, "an imported attachment reads %q, want %q", got, content)
		}
		must(second.Forget(m.ctx()), "forget the workspace")
	}
}

// reopenWorkspace returns a workspace of the present node, which a kill has replaced.
func (m *member) reopenWorkspace(w *replica.Workspace) *replica.Workspace {
	w, err := documentsOf(m.node).Workspace(m.ctx(), w.Index().ID().String())
	require(err, keptIsReadable, "open a workspace")
	return w
}

func (m *member) readPageAttachment(n *node.Node, w *replica.Workspace) []byte {
	page, err := w.Open(m.ctx(), "page")
	require(err, keptIsReadable, "open an imported page")
	value, _, err := page.Get(m.ctx(), "file")
	require(err, keptIsReadable, "read an imported page")
	blob, _ := value.(commit.Blob) // opening the zero Blob fails
	attachment, err := n.OpenAttachment(m.ctx(), blob)
	require(err, keptIsReadable, "open an imported attachment")
	defer attachment.Close()
	content, err := io.ReadAll(attachment)
	require(err, keptIsReadable, "read an imported attachment")
	return content
}

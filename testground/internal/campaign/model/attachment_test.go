//go:build campaign

package model

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/node"
)

// Each attachment is in a private document of its own, an album. A member that stores one writes a receipt into the
// shared document. Only that member's edits have the receipt, so the model follows it through backups and restores.
const receiptPrefix = "receipt for "

// attachmentOf returns the content of an album's attachment, which has two leaves.
func attachmentOf(album string) []byte {
	line := "confidential attachment of " + album + "\n"
	return bytes.Repeat([]byte(line), 1<<20/len(line)+1)
}

// albums returns the names of the albums whose attachments a repo must store.
func (h holdings) albums() (names []string) {
	for _, key := range slices.Sorted(maps.Keys(h.edits)) {
		if name, ok := strings.CutPrefix(key, receiptPrefix); ok {
			names = append(names, name)
		}
	}
	return names
}

func (m *member) writeReceipt(album string) {
	d, err := m.document(m.node)
	must(err, "open the document")
	_, err = d.Update(m.ctx(), func(tx *crdt.Tx) error { tx.Set(receiptPrefix+album, "stored"); return nil })
	must(err, "write a receipt")
	m.edits[receiptPrefix+album] = "stored"
}

func documentsOf(n *node.Node) *replica.Replica {
	docs, err := n.Docs()
	must(err, "open the documents")
	return docs
}

func attach(m *member, _ *file) {
	name := fmt.Sprint("album-", m.next())
	recovery := commit.NewCard(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), commit.Person{})
	reader := commit.Grant{Card: documentsOf(m.other().node).Card(), Role: commit.Read}
	d, err := documentsOf(m.node).CreatePrivate(m.ctx(), name, replica.PrivateOptions{Recovery: recovery, Members: []commit.Grant{reader}})
	must(err, "create %s", name)
	blob, err := m.node.Attach(m.ctx(), bytes.NewReader(attachmentOf(name)), name)
	must(err, "attach a file")
	collect(m, nil) // before the commit
	_, err = d.Update(m.ctx(), func(tx *crdt.Tx) error { tx.Set("file", blob); return nil })
	must(err, "edit %s", name)
	root, err := m.node.Local().Get(m.ctx(), blob.Root)
	require(err, keptIsReadable, "read the root of a new attachment")
	m.secrets = append(m.secrets, secret{"the root of an attachment", blob.Root.Hash()}, secret{"a block of an attachment", root.RawData()},
		secret{"the key of an attachment", blob.Key[:]}, secret{"the text of an attachment", attachmentOf(name)[:32]})
	m.writeReceipt(name)
}

// unfetched returns the albums that only the other member stores.
func (m *member) unfetched() []string {
	return slices.DeleteFunc(m.other().albums(), func(name string) bool { return m.edits[receiptPrefix+name] != "" })
}

func lacksAttachment(m *member, _ *file) bool { return len(m.unfetched()) > 0 }

// getAttachment takes over an album of the other member, and reads its attachment.
func getAttachment(m *member, _ *file) {
	name := m.unfetched()[0]
	d, err := documentsOf(m.other().node).Open(m.ctx(), name)
	must(err, "open %s", name)
	var archive bytes.Buffer
	must(d.Export(m.ctx(), &archive), "export %s", name)
	_, err = documentsOf(m.node).Import(m.ctx(), &archive, name)
	must(err, "import %s", name)
	m.readAttachment(m.node, name, operationsSucceed)
	m.writeReceipt(name)
}

func hasAttachment(m *member, _ *file) bool { return len(m.albums()) > 0 }

func forgetAttachment(m *member, _ *file) {
	name := m.albums()[0]
	must(documentsOf(m.node).Forget(m.ctx(), name), "forget %s", name)
	delete(m.edits, receiptPrefix+name)
}

// readAttachment reads the attachment of an album, and returns how many blocks came from peers.
func (w *world) readAttachment(n *node.Node, album string, i invariant) (fetched int64) {
	ctx, cancel := w.within(patience)
	defer cancel()
	d, err := documentsOf(n).Open(ctx, album)
	require(err, i, "open %s", album)
	v, _, err := d.Get(ctx, "file")
	require(err, i, "read %s", album)
	blob, _ := v.(commit.Blob)
	a, err := n.OpenAttachment(ctx, blob)
	require(err, i, "open the attachment of %s", album)
	defer a.Close()
	got, err := io.ReadAll(a)
	require(err, i, "read the attachment of %s", album)
	if !bytes.Equal(got, attachmentOf(album)) {
		violate(i, "the attachment of %s has other bytes", album)
	}
	return a.Progress().Blocks
}

// checkAttachments checks that a node stores the attachments for which it has receipts.
func (w *world) checkAttachments(n *node.Node, h holdings, i invariant, who string) {
	for _, album := range h.albums() {
		d, err := documentsOf(n).Open(w.ctx(), album)
		require(err, i, "%s lacks %s", who, album)
		status, err := n.Attachments(w.ctx(), d.ID())
		require(err, i, "list the attachments of %s", album)
		locked, err := d.Locked(w.ctx()) // a restored key takes effect at the next start
		require(err, i, "read %s", album)
		if !slices.Contains(slices.Collect(maps.Values(status.Complete)), true) || locked == 0 && w.readAttachment(n, album, i) > 0 {
			violate(i, "%s lacks the attachment of %s", who, album)
		}
	}
}

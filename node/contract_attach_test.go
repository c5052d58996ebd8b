package node_test

import (
	"crypto/rand"
	"io"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// attachMethods returns the rows of methods for attachments.
func attachMethods() []method {
	ofPrivate := func(f *fixture) []any { return []any{f.private.ID()} }
	return []method{
		{"node.Node.Attach", varies, func(*fixture) []any { return []any{strings.NewReader("text"), "name"} }},
		{"node.Node.Attachments", 0, ofPrivate},
		{"node.Node.ConfirmAttachments", 0, ofPrivate},
		{"node.Node.ExportDoc", 0, func(f *fixture) []any { return []any{f.private.ID(), io.Discard} }},
		{"node.Node.FetchAttachments", 0, ofPrivate},
		{"node.Node.ImportDoc", 0, func(f *fixture) []any { return []any{f.docArchive(), rand.Text()} }},
		{"node.Node.MissingAttachments", 0, func(f *fixture) []any { return []any{[]commit.ID{f.private.ID()}} }},
		{"node.Node.OpenAttachment", 0, func(f *fixture) []any { return []any{f.attached()} }},
		{"node.Node.PendingAttachments", 0, ofPrivate},
		{"node.Node.SetFetchAttachments", 0, func(f *fixture) []any { return []any{f.private.ID(), false} }},
		{"node.Attachment.Close", closes, nil},
		{"node.Attachment.Progress", varies, nil},
		{"node.Attachment.Read", 0, buffer},
		{"node.Attachment.ReadAt", 0, func(*fixture) []any { return []any{make([]byte, 9), int64(1)} }},
		{"node.Attachment.Seek", 0, with(int64(1), io.SeekStart)},
		{"replica.Doc.Attachments", onPrivate, nil},
		{"replica.Replica.Lookup", 0, ofPrivate},
		{"replica.Replica.OnOnline", takesZero, with(func() {})},
		{"replica.Replica.OnAttachments", takesZero, with(func(replica.AttachmentChange) {})},
	}
}

func (f *fixture) attached() commit.Blob {
	return must.Get(f.n.Attach(f.t.Context(), strings.NewReader("the text of an attachment"), ""))
}

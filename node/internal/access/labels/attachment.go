package labels

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/ipfs/go-cid"
)

// attachmentPrefix begins the Scope of an attachment. The rest is 96 bits of a hash of its root.
const attachmentPrefix = "blob"

// AttachmentScope returns the label of the blocks of a document's attachment.
func AttachmentScope(root cid.Cid) (s Scope) {
	digest := sha256.Sum256(append([]byte("p2pnode attachment scope\x00"), root.KeyString()...))
	copy(s[copy(s[:], attachmentPrefix):], digest[:])
	return s
}

// IsAttachment reports whether the scope is that of a document's attachment.
func (s Scope) IsAttachment() bool { return string(s[:len(attachmentPrefix)]) == attachmentPrefix }

// Assign gives the blocks of a new attachment, which Hide has labelled before the root was known, the attachment's
// Scope. The labels are on disk when it returns.
func (l *Labels) Assign(ctx context.Context, root cid.Cid) error {
	blocks, err := l.below(ctx, root, func(cid.Cid) bool { return true })
	if err != nil {
		return fmt.Errorf("label attachment: %w", err)
	}
	l.set(AttachmentScope(root), blocks...)
	return l.Save(ctx)
}

package pagefiles

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// FetchAttachments fetches the attachments that a document shows, as a copy of it needs them. Those of deleted values
// may be lost without harm, so it leaves them alone.
func FetchAttachments[A io.ReadCloser](ctx context.Context, n Node[A], doc *replica.Doc) error {
	absent, _, err := n.PendingAttachments(ctx, doc.ID())
	if err != nil || len(absent) == 0 {
		return err
	}
	root, err := readRoot(ctx, doc)
	if err != nil {
		return err
	}

	for blob := range root.Attachments() {
		if !slices.Contains(absent, blob.Root) {
			continue
		}
		if err := readThrough(ctx, n, blob); err != nil {
			return fmt.Errorf("fetch attachment %q: %w", blob.Name, err)
		}
	}
	return nil
}

// readThrough reads an attachment, whose parts the node then keeps.
func readThrough[A io.ReadCloser](ctx context.Context, n Node[A], blob commit.Blob) error {
	content, err := n.OpenAttachment(ctx, blob)
	if err != nil {
		return err
	}
	defer content.Close()
	_, err = io.Copy(io.Discard, content)
	return err
}

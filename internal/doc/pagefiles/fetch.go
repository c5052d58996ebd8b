package pagefiles

import (
	"context"
	"fmt"
	"io"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// FetchAttachments fetches the attachments that a document shows, as a copy of it needs them. Those of deleted values
// may be lost without harm, so it leaves them alone.
func FetchAttachments[A io.ReadCloser](ctx context.Context, n Node[A], doc *replica.Doc) error {
	absent, err := absentRoots(ctx, n, doc.ID())
	if err != nil || len(absent) == 0 {
		return err
	}
	root, err := readRoot(ctx, doc)
	if err != nil {
		return err
	}

	for blob := range root.Attachments() {
		if !absent[blob.Root] {
			continue
		}
		if err := readThrough(ctx, n, blob); err != nil {
			return fmt.Errorf("fetch attachment %q: %w", blob.Name, err)
		}
	}
	return nil
}

// absentRoots returns the attachments of a document that are not on the device in full.
func absentRoots[A io.ReadCloser](ctx context.Context, n Node[A], doc commit.ID) (map[cid.Cid]bool, error) {
	missing, _, err := n.PendingAttachments(ctx, doc)
	absent := make(map[cid.Cid]bool)
	for _, root := range missing {
		absent[root] = true
	}
	return absent, err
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

package replica

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// Attachments returns the sorted roots of the attachments that the document's history lists: those of its values,
// and of earlier values until they are compacted away. It needs no key, and does not load the document.
func (d *Doc) Attachments(ctx context.Context) ([]cid.Cid, error) {
	return d.stored.Attachments(ctx)
}

// listsAttachment reports whether a commit of a private document refers to an attachment.
func listsAttachment(b block.Block) bool {
	c, _, err := commit.Decode(b)
	if err != nil || c.Envelope == nil {
		return false
	}
	control, err := commit.ParseControl(c)
	return err == nil && len(control.Blobs) > 0
}

// StoredAttachments returns [Doc.Attachments] for each document with attachments in a replica's store. It writes
// nothing. After an error, the roots that could be read are returned all the same.
func StoredAttachments(ctx context.Context, state ds.Batching) (map[commit.ID][]cid.Cid, error) {
	if state == nil {
		return nil, nil
	}
	return store.New(state, slog.New(slog.DiscardHandler)).AllAttachments(ctx)
}

// AttachmentChange describes a write that affects a document's attachments, or the members that may fetch them.
type AttachmentChange struct {
	Doc       commit.ID
	Roots     []cid.Cid // listed from now on; some may have been listed before
	Replace   bool      // all other roots of the document are released
	Members   bool      // the membership may have changed
	Forgotten bool      // the document is gone; Replace and Members are set too
}

// OnAttachments registers f to be called after each such write is on disk, and before it is acknowledged. The calls for
// one document come in order. f must not call the replica. It replaces an earlier function; nil removes that.
func (r *Replica) OnAttachments(f func(AttachmentChange)) {
	if r.alive() != nil {
		return
	}
	r.watchAttachments(f)
}

// watchAttachments passes the store's changes to f, which may be nil, and then to the keeper, whose fetches rely on f.
func (r *Replica) watchAttachments(f func(AttachmentChange)) {
	r.store.OnAttachments(func(c store.AttachmentChange) {
		if f != nil {
			f(AttachmentChange(c))
		}
		r.keeperServer.NoteAttachments(c)
	})
}

// Lookup returns a document that the replica has, or [ErrUnknown]. Unlike Open it neither adds nor loads one.
func (r *Replica) Lookup(id commit.ID) (*Doc, error) {
	if err := r.alive(); err != nil {
		return nil, err
	}
	if d := r.byID(id); d != nil {
		return d, nil
	}
	return nil, fmt.Errorf("open document %s: %w", id, ErrUnknown)
}

package access

import (
	"context"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/node/internal/access/internal/labels"
)

// These are the types of package labels, which only this package imports.
type (
	Origin       = labels.Origin
	Scope        = labels.Scope
	Label        = labels.Label
	SavedLabels  = labels.Saved
	PruneOptions = labels.PruneOptions
)

// The origins.
const (
	Added      = labels.Added
	Ticket     = labels.Ticket
	Attachment = labels.Attachment
	Withheld   = labels.Withheld
	Archived   = labels.Archived
	Doubted    = labels.Doubted
	Unlabelled = labels.Unlabelled
)

// AttachmentScope returns the Scope of a document's attachment.
func AttachmentScope(root cid.Cid) Scope { return labels.AttachmentScope(root) }

// ReadLabels reads the labels in the state of another repo or of a backup.
func ReadLabels(ctx context.Context, state ds.Batching) (SavedLabels, error) {
	return labels.ReadSaved(ctx, state)
}

// KeepLabels copies the labels of an older state of a repo into a newer one.
func KeepLabels(ctx context.Context, newer ds.Write, older ds.Read) error {
	return labels.KeepLabels(ctx, newer, older)
}

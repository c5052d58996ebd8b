package labels

import (
	"context"
	"fmt"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
)

// KeepLabels copies the labels of an older state of a repo into a newer one. A backup needs them for blocks that
// it keeps and that the repo no longer has. Page numbers only rise, so the newer pages prevail.
func KeepLabels(ctx context.Context, newer ds.Write, older ds.Read) error {
	for page, err := range ds.QueryIter(ctx, older, query.Query{Prefix: pagePrefix}) {
		if err == nil {
			err = newer.Put(ctx, ds.RawKey(page.Key), page.Value)
		}
		if err != nil {
			return fmt.Errorf("save labels of private blocks: %w", err)
		}
	}
	return nil
}

// Doubt labels stored blocks that no public root reaches, and whose labels may have been lost. The labels reach the
// disk with Save.
func (l *Labels) Doubt(cids ...cid.Cid) {
	l.replace(cids, Label{Origin: Doubted}, Label.isNone)
}

// DoubtRestored is Doubt for blocks that Hide has labelled, and that no restored root reaches.
func (l *Labels) DoubtRestored(cids ...cid.Cid) {
	l.replace(cids, Label{Origin: Doubted}, Label.isOwn)
}

// Saved is the labels of another repo.
type Saved struct{ labels *Labels }

// ReadSaved reads the labels in the state of another repo or of a backup.
func ReadSaved(ctx context.Context, state ds.Batching) (Saved, error) {
	l, err := Open(ctx, Options{State: state})
	return Saved{l}, err
}

// Label returns the label that a block had in the other repo.
func (s Saved) Label(c cid.Cid) Label {
	if s.labels == nil {
		return none()
	}
	return s.labels.label(c)
}

// Adopt gives restored blocks, which Hide has labelled as added here, the ticket by which the other repo got them.
// The holders of that ticket had them before, so they learn nothing. The labels reach the disk with Save.
func (l *Labels) Adopt(from Saved, restored []cid.Cid) {
	for _, c := range restored {
		if there := from.Label(c); there.Origin == Ticket || there.Origin == Attachment || there.Origin == Archived {
			l.replace([]cid.Cid{c}, there, Label.isOwn)
		}
	}
}

// Withhold changes the label of blocks that Hide has labelled to Withheld. The labels reach the disk with Save.
func (l *Labels) Withhold(cids ...cid.Cid) {
	l.replace(cids, Label{Origin: Withheld}, Label.isOwn)
}

// SetApart changes the label of blocks that Hide has labelled to Archived. The labels reach the disk with Save.
func (l *Labels) SetApart(cids ...cid.Cid) {
	l.replace(cids, Label{Origin: Archived}, Label.isOwn)
}

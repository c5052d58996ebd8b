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

// doubted is the label of a block that may be a lost share's or a stranger's. It acts as the zero Scope, except that
// the block's links prove no common origin. An earlier release takes it for a forgotten ticket's.
func doubted() Scope { return Scope{3} }

// effective returns the Scope as which a label acts.
func (s Scope) effective() Scope {
	if s == doubted() {
		return Scope{}
	}
	return s
}

// IsDoubted reports whether a rollback or a restore has lost the origin of a block.
func (l *Labels) IsDoubted(c cid.Cid) bool {
	s, _ := l.label(c)
	return s == doubted()
}

// Doubt labels stored blocks that no public root reaches, and whose labels may have been lost. The labels reach the
// disk with Save.
func (l *Labels) Doubt(cids ...cid.Cid) {
	l.replace(cids, doubted(), func(old Scope) bool { return old == noLabel() })
}

// DoubtRestored is Doubt for blocks that Hide has labelled, and that no restored root reaches.
func (l *Labels) DoubtRestored(cids ...cid.Cid) {
	l.replace(cids, doubted(), Scope.isOwn)
}

// Saved is the labels of another repo.
type Saved struct{ labels *Labels }

// ReadSaved reads the labels in the state of another repo or of a backup.
func ReadSaved(ctx context.Context, state ds.Batching) (Saved, error) {
	l, err := Open(ctx, Options{State: state})
	return Saved{l}, err
}

func (s Saved) label(c cid.Cid) (_ Scope, labelled bool) {
	if s.labels == nil {
		return Scope{}, false
	}
	return s.labels.label(c)
}

// Has reports whether a block had a label in the other repo.
func (s Saved) Has(c cid.Cid) bool {
	_, labelled := s.label(c)
	return labelled
}

// Secret reports whether the other repo kept the CID of a block from strangers.
func (s Saved) Secret(c cid.Cid) bool {
	scope, labelled := s.label(c)
	return labelled && scope != Withheld()
}

// Adopt gives restored blocks, which Hide has labelled as added here, the ticket by which the other repo got them.
// The holders of that ticket had them before, so they learn nothing. The labels reach the disk with Save.
func (l *Labels) Adopt(from Saved, restored []cid.Cid) {
	for _, c := range restored {
		if there, _ := from.label(c); !there.isOwn() && there != Withheld() {
			l.replace([]cid.Cid{c}, there, Scope.isOwn)
		}
	}
}

func (s Scope) isOwn() bool {
	return s.effective() == Scope{}
}

// Withhold changes the label of blocks that Hide has labelled to Withheld. The labels reach the disk with Save.
func (l *Labels) Withhold(cids ...cid.Cid) {
	l.replace(cids, Withheld(), Scope.isOwn)
}

// SetApart changes the label of blocks that Hide has labelled, and that a restore has found in a CAR file of no repo. A
// stranger may have written it, so they must not count as added here. The labels reach the disk with Save.
func (l *Labels) SetApart(cids ...cid.Cid) {
	l.replace(cids, Scope{2}, Scope.isOwn) // like that of a forgotten ticket
}

package labels

import (
	"context"
	"fmt"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
)

// KeepLabels copies the labels of an older state of a repo into a newer one, for a backup that keeps blocks which
// the repo has no more. Page numbers only rise, so the newer pages prevail.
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
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range cids {
		hash := string(c.Hash())
		if _, labelled := l.scopes[hash]; !labelled {
			l.scopes[hash], l.unsaved[hash] = Scope{}, struct{}{}
		}
	}
}

// Saved is the labels of another repo.
type Saved struct{ scopes map[string]Scope }

// ReadSaved reads the labels in the state of another repo or of a backup.
func ReadSaved(ctx context.Context, state ds.Batching) (Saved, error) {
	l, err := Open(ctx, Options{State: state})
	if err != nil {
		return Saved{}, err
	}
	return Saved{l.scopes}, nil
}

// Has reports whether a block had a label in the other repo.
func (s Saved) Has(c cid.Cid) bool {
	_, labelled := s.scopes[string(c.Hash())]
	return labelled
}

// Secret reports whether the other repo kept the CID of a block from strangers.
func (s Saved) Secret(c cid.Cid) bool {
	scope, labelled := s.scopes[string(c.Hash())]
	return labelled && scope != Withheld()
}

// Adopt gives restored blocks, which Hide has labelled as added here, the ticket by which the other repo got them.
// The holders of that ticket had them before, so they learn nothing. The labels reach the disk with Save.
func (l *Labels) Adopt(from Saved, restored []cid.Cid) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range restored {
		hash := string(c.Hash())
		here, labelled := l.scopes[hash]
		if there := from.scopes[hash]; labelled && here == (Scope{}) && there != (Scope{}) && there != Withheld() {
			l.scopes[hash], l.unsaved[hash] = there, struct{}{}
		}
	}
}

// Withhold changes the label of blocks that Hide has labelled to Withheld. The labels reach the disk with Save.
func (l *Labels) Withhold(cids ...cid.Cid) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range cids {
		hash := string(c.Hash())
		if s, labelled := l.scopes[hash]; labelled && s == (Scope{}) {
			l.scopes[hash], l.unsaved[hash] = Withheld(), struct{}{}
		}
	}
}

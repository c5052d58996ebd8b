package access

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
			return fmt.Errorf("keep labels of private blocks: %w", err)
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

package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/blockstore/disk/badgerdb"
	"github.com/p2pnode/p2pnode/node/internal/access/labels"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

// compareStates opens the old and the new state where the origin does not settle the matter: to keep the good
// copies of damaged documents and the labels of kept blocks, and if the old one has no history.
func (u *update) compareStates(ctx context.Context) (err error) {
	if _, err := os.Stat(u.path(repo.NewState)); err != nil {
		return fmt.Errorf("the backup stream has no state database: %w", err)
	}
	var docs []string
	if u.report != nil {
		docs = u.report.Docs
	}
	if !exists(u.path("state")) || len(docs) == 0 && !u.doubtful() && len(readJSON[origin](u.path(repo.BackupOrigin)).History) > 0 {
		return nil
	}
	old, err := repo.OpenStateCopy(u.path("state"), u.dir)
	if errors.Is(err, badgerdb.ErrDamaged) {
		return nil // the new one can only be better
	}
	if err != nil {
		return err
	}
	defer old.Close()
	fresh, err := repo.OpenState(u.path(repo.NewState))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, fresh.Close()) }()
	if err := checkDescent(ctx, fresh, old, u.origin.History); err != nil {
		return err
	}
	if err := labels.KeepLabels(ctx, fresh, old); err != nil || len(docs) == 0 {
		return err
	}
	if err := keepDocs(ctx, fresh, old, docs); err != nil {
		return fmt.Errorf("keep the good copy of a document: %w: %w", ErrDamaged, err)
	}
	return nil
}

// checkDescent returns ErrAhead if the new state cannot have come from the old one. A state of release 9a42f33
// has no history, but the summaries of its ledgers are never deleted.
func checkDescent(ctx context.Context, fresh, old ds.Read, now history) error {
	before, err := readHistory(ctx, old)
	if err != nil {
		return err
	}
	if !now.follows(before) {
		return ErrAhead
	}
	if len(before) > 0 {
		return nil
	}
	for e, err := range ds.QueryIter(ctx, old, query.Query{KeysOnly: true}) {
		if err != nil {
			return err
		}
		if strings.LastIndexByte(e.Key, '/') != 0 || !strings.HasSuffix(e.Key, "summary") {
			continue
		}
		if has, err := fresh.Has(ctx, ds.RawKey(e.Key)); err != nil || !has {
			return cmp.Or(err, ErrAhead)
		}
	}
	return nil
}

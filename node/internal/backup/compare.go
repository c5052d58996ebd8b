package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
	"github.com/p2pnode/p2pnode/node/internal/store/statedb"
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
	if !exists(u.path("state")) {
		return nil
	}
	if len(docs) == 0 && !u.doubtful() && len(readJSON[origin](u.path(repo.BackupOrigin)).History) > 0 {
		return nil
	}

	old, err := repo.ReadState(u.path("state"))
	if errors.Is(err, statedb.ErrDamaged) {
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
	if err := access.KeepLabels(ctx, fresh, old); err != nil || len(docs) == 0 {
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

const (
	historyKey = repo.BackupHistoryKey
	runIDSize  = 6 // bytes
	// historyMax is how many runs a state remembers: eleven years of daily ones.
	historyMax = 4096
)

// history is the random IDs of the backup runs that a state has seen, oldest first. A state that lacks the
// last run of a backup does not descend from the state in that backup. Counting transactions could not tell:
// an emptied state catches up.
type history []string

func readHistory(ctx context.Context, state ds.Read) (history, error) {
	text, err := state.Get(ctx, ds.NewKey(historyKey))
	if errors.Is(err, ds.ErrNotFound) {
		return nil, nil
	}
	return strings.Fields(string(text)), err
}

// extendHistory adds runs to the history of a state.
func extendHistory(ctx context.Context, state ds.Datastore, runs ...string) error {
	h, err := readHistory(ctx, state)
	if err != nil {
		return err
	}
	for _, id := range runs {
		if !slices.Contains(h, id) {
			h = append(h, id)
		}
	}
	return state.Put(ctx, ds.NewKey(historyKey), []byte(strings.Join(h[max(0, len(h)-historyMax):], " ")))
}

func newRunID() string {
	var id [runIDSize]byte
	rand.Read(id[:]) // it never fails
	return hex.EncodeToString(id[:])
}

// follows reports whether h continues an older history. If h is full and the two have nothing in common, that
// cannot be told any more, and passes.
func (h history) follows(older history) bool {
	if len(older) == 0 || slices.Contains(h, older[len(older)-1]) {
		return true
	}
	return len(h) >= historyMax && !slices.Contains(older, h[0])
}

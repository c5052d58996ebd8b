package backup

import (
	"context"
	"io"
	"os"
	"path/filepath"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/node/internal/routing/namesys"
)

// hasKeys reports whether a state has keys of IPNS names.
func hasKeys(ctx context.Context, state ds.Read) bool {
	for _, err := range ds.QueryIter(ctx, state, query.Query{Prefix: namesys.KeysPrefix, KeysOnly: true, Limit: 1}) {
		return err == nil
	}
	return false
}

// restoreNames adds the keys of IPNS names, and their records. They come back from a salvaged state too: nothing
// else can replace a key.
func (r *restore) restoreNames(ctx context.Context, old *oldRepo) error {
	var identity []byte
	if f, err := os.Open(filepath.Join(old.dir, "key")); err == nil {
		defer f.Close()
		identity, _ = io.ReadAll(io.LimitReader(f, fileSizeMax)) // without it, it cannot be restored either
	}
	res, err := r.Names.Restore(ctx, old.state, identity, r.o.Note)
	r.res.Keys, r.res.Skipped = r.res.Keys+res.Keys, r.res.Skipped+res.Skipped
	return err
}

// Package badgerstate makes the state of a repo from before format 3, which the product reads but no longer creates.
package badgerstate

import (
	"testing"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// Write copies the entries of a state to a new badger database in dir. The copy has no mark.
func Write(t *testing.T, dir string, from ds.Read) {
	t.Helper()
	db := must.Get(badger.Open(badger.DefaultOptions(dir).
		WithMemTableSize(8 << 20).
		WithValueThreshold(1 << 20).
		WithValueLogFileSize(16 << 20).
		WithBlockCacheSize(0).
		WithCompression(options.None).
		WithLogger(nil)))

	all := db.NewWriteBatch()
	for e, err := range ds.QueryIter(t.Context(), from, query.Query{}) {
		must.Succeed(t, err)
		must.Succeed(t, all.Set([]byte(e.Key), e.Value))
	}
	must.Succeed(t, all.Flush(), db.Close())
}

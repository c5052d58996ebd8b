package badgerdb

import "github.com/dgraph-io/badger/v4"

// SettleBy has commits of the database made durable like on systems where badger's msync is not
// enough.
func SettleBy(db *badger.DB, flush func() error, sync func(name string) error) {
	db.Opts().Logger.(*watch).settler = &settler{flush: flush, sync: sync}
}

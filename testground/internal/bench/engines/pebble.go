package main

import (
	"context"
	"errors"
	"math"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
)

type pebbleEngine struct{ db *pebble.DB }

// openPebble uses the format and the sizes of statedb, but Pebble's own file system, logger and scheduler.
func openPebble(dir string) (engine, error) {
	o := &pebble.Options{
		FormatMajorVersion:    pebble.FormatTableFormatV6,
		MemTableSize:          4 << 20,
		CacheSize:             24 << 20,
		LBaseMaxBytes:         1 << 20,
		L0CompactionThreshold: 10,
		BytesPerSync:          math.MaxInt32,
		MaxOpenFiles:          256,
		DisableTableStats:     true,
		// With this documented option a read returns a bad checksum as an error. The default ends the process.
		EventListener: &pebble.EventListener{DataCorruption: func(pebble.DataCorruptionInfo) {}},
	}
	for level := range o.Levels {
		o.Levels[level].FilterPolicy = bloom.FilterPolicy(10)
		o.Levels[level].Compression = func() *sstable.CompressionProfile { return sstable.NoCompression }
		o.TargetFileSizes[level] = 2 << 20
	}
	db, err := pebble.Open(dir, o)
	return pebbleEngine{db}, err
}

func (e pebbleEngine) commit(changes []change) (err error) {
	b := e.db.NewBatch()
	defer b.Close()
	for _, c := range changes {
		if c.value == nil {
			err = b.Delete(c.key, nil)
		} else {
			err = b.Set(c.key, c.value, nil)
		}
		if err != nil {
			return err
		}
	}
	return b.Commit(pebble.Sync)
}

func (e pebbleEngine) scan(visit func(key, value []byte)) error {
	it, err := e.db.NewIter(nil)
	if err != nil {
		return err
	}
	for it.First(); it.Valid(); it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return errors.Join(err, it.Close())
		}
		visit(it.Key(), value)
	}
	return it.Close()
}

func (e pebbleEngine) purge() error {
	if err := e.db.Flush(); err != nil {
		return err
	}
	return e.db.Compact(context.Background(), []byte(secretPrefix), []byte(secretEnd), false)
}

func (e pebbleEngine) close() error { return e.db.Close() }

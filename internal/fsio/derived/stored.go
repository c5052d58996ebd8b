package derived

import (
	"errors"
	"unique"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"
)

// entrySize is about the bytes on disk of an entry of a cached table.
const entrySize = 40

// A shared value is in memory once, however many entries have it. The zero one is "".
type shared = unique.Handle[string]

func share(value string) (s shared) {
	if value != "" {
		s = unique.Make(value)
	}
	return s
}

// stored is the part of a table that is on the disk. It implements burst.Disk.
type stored struct {
	disk   *leveldb.DB
	prefix string
}

func (s stored) read(key string) (string, error) {
	value, err := s.disk.Get([]byte(s.prefix+key), nil)
	if errors.Is(err, leveldb.ErrNotFound) {
		err = nil
	}
	return string(value), err
}

func (s stored) Get(key string) (shared, error) {
	value, err := s.read(key)
	return share(value), err
}

func (s stored) Len() int {
	sizes, _ := s.disk.SizeOf([]util.Range{*util.BytesPrefix([]byte(s.prefix))}) // Scan fails too
	return int(sizes.Sum() / entrySize)
}

func (s stored) Scan(visit func(string, shared) bool) error {
	it := s.disk.NewIterator(util.BytesPrefix([]byte(s.prefix)), nil)
	defer it.Release()
	for it.Next() && visit(string(it.Key()[len(s.prefix):]), share(string(it.Value()))) {
	}
	return it.Error()
}

package derived

import (
	"unique"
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
	disk   disk
	prefix string
}

func (s stored) read(key string) (string, error) { return s.disk.get(s.prefix + key) }

func (s stored) Get(key string) (shared, error) {
	value, err := s.read(key)
	return share(value), err
}

func (s stored) Len() int { return int(s.disk.size(s.prefix) / entrySize) }

func (s stored) Scan(visit func(string, shared) bool) error {
	snapshot, err := s.disk.snapshot(s.prefix)
	if err != nil {
		return err
	}
	defer snapshot.close()
	return snapshot.visitAll(func(key, value string) bool { return visit(key[len(s.prefix):], share(value)) })
}

package statedb

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/p2pnode/p2pnode/internal/fsio/failstop"
	"github.com/p2pnode/p2pnode/internal/fsio/markfile"
)

// Salvage returns the newest readable value of each key in a database that does not open. It ignores the manifest and
// changes nothing. Unless whole is true, keys may be missing, outdated or deleted long ago; whole means that every table
// is intact and that all commits up to the mark are there.
func Salvage(dir, markPath string) (values map[string][]byte, whole bool) {
	// Read all tables and logs, and go on after a damaged one.
	s := salvage{newest: make(map[string]version)}
	o := pebbleOptions(failstop.New(failstop.Options{}), func(error) {})
	entries, err := os.ReadDir(dir)
	intact := err == nil
	for _, e := range entries {
		var err error
		switch path := filepath.Join(dir, e.Name()); filepath.Ext(path) {
		case tableExt:
			err = s.readTableFile(o, path)
		case logExt:
			err = readLog(path, s.readBatch)
		}
		intact = intact && err == nil
	}

	// The database's own keys are not returned. Those of its commits show whether the history has a gap.
	values = make(map[string][]byte)
	var commitKeys [][]byte
	for key, v := range s.newest {
		switch {
		case s.deleted(key, v):
		case strings.HasPrefix(key, commitPrefix):
			commitKeys = append(commitKeys, []byte(key))
		case !isOwnKey([]byte(key)):
			values[key] = v.value
		}
	}

	_, hasFirst := s.newest[firstKey]
	last, historyErr := checkHistory(hasFirst, commitKeys)
	mark, _ := markfile.Read(markPath)
	return values, intact && historyErr == nil && mark.Found && last == mark.Number
}

// IsMixed reports whether a folder holds several generations of a database, which Salvage cannot tell apart.
func IsMixed(dir string) bool {
	l, _ := list(dir) // Salvage finds nothing either
	return len(l.markers) > 1
}

type salvage struct {
	newest map[string]version
	erased []erasure
}

// A version is an entry of a table or a log.
type version struct {
	seqNum pebble.SeqNum
	kind   pebble.InternalKeyKind
	value  []byte
}

// An erasure deletes the older versions of the keys from start to before end.
type erasure struct {
	start, end string
	seqNum     pebble.SeqNum
}

func (s *salvage) add(key []byte, v version) {
	if v.kind == pebble.InternalKeyKindRangeDelete {
		s.erased = append(s.erased, erasure{string(key), string(v.value), v.seqNum})
		return
	}
	if known, ok := s.newest[string(key)]; !ok || v.seqNum > known.seqNum {
		v.value = bytes.Clone(v.value)
		s.newest[string(key)] = v
	}
}

func (s *salvage) deleted(key string, v version) bool {
	if v.kind != pebble.InternalKeyKindSet && v.kind != pebble.InternalKeyKindSetWithDelete {
		return true
	}
	for _, e := range s.erased {
		if e.start <= key && key < e.end && v.seqNum < e.seqNum {
			return true
		}
	}
	return false
}

// readTableFile returns an error for a damaged table, even if it could repair it.
func (s *salvage) readTableFile(o *pebble.Options, path string) error {
	table, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	damage := readTable(o, vfs.NewMemFile(table), s.readTable)
	if damage == nil {
		return nil
	}
	_ = readTable(o, vfs.NewMemFile(table), func(r *sstable.Reader) error {
		layout, err := r.Layout()
		if err != nil {
			return err
		}
		repairBlocks(table, layout)
		return s.readTable(r)
	})
	return damage
}

// readTable reads from both ends, since an iterator stops at a damaged block.
func (s *salvage) readTable(r *sstable.Reader) error {
	return errors.Join(s.readPoints(r, forwards), s.readPoints(r, backwards), s.readErasures(r))
}

type direction int

const (
	forwards direction = iota
	backwards
)

func (s *salvage) readPoints(r *sstable.Reader, d direction) error {
	it, err := r.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles)
	if err != nil {
		return err
	}
	first, next := it.First, it.Next
	if d == backwards {
		first, next = it.Last, it.Prev
	}
	for kv := first(); kv != nil; kv = next() {
		value, _, err := kv.Value(nil)
		if err != nil {
			return errors.Join(err, it.Close())
		}
		s.add(kv.K.UserKey, version{kv.K.SeqNum(), kv.K.Kind(), value})
	}
	return it.Close()
}

func (s *salvage) readErasures(r *sstable.Reader) error {
	it, err := r.NewRawRangeDelIter(context.Background(), sstable.NoFragmentTransforms, sstable.NoReadEnv)
	if err != nil || it == nil {
		return err
	}
	defer it.Close()
	span, err := it.First()
	for ; span != nil; span, err = it.Next() {
		s.add(span.Start, version{span.LargestSeqNum(), pebble.InternalKeyKindRangeDelete, span.End})
	}
	return err
}

// readBatch takes the entries of one commit, which have consecutive sequence numbers.
func (s *salvage) readBatch(batch []byte) {
	header, ok := batchrepr.ReadHeader(batch)
	if !ok {
		return
	}
	r := batchrepr.Read(batch)
	for seqNum := header.SeqNum; ; seqNum++ {
		kind, key, value, ok, _ := r.Next()
		if !ok {
			return
		}
		s.add(key, version{seqNum, kind, value})
	}
}

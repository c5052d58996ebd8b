package statedb

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/p2pnode/p2pnode/internal/fsio/failstop"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// erasePrefix begins the key of a prefix with deleted entries that may still be in the files.
const erasePrefix = "!erase/"

// Erase deletes all keys that begin with one of the prefixes, in one commit, and then removes their values from the
// files. A delete does not: it adds a tombstone, and the value stays until a compaction happens to merge the two. If
// Erase is interrupted after its commit, the next Open completes it.
//
// It rewrites the tables that overlap the prefixes, and other writers wait meanwhile. No prefix may be empty.
func (db *DB) Erase(prefixes []string) error {
	return db.withTurn(func() error {
		err := db.write(func(b *pebble.Batch) error {
			for _, group := range grouped(prefixes) {
				if err := db.instance.addErasure(b, group); err != nil {
					return db.noteDamage(err)
				}
			}
			if b.Empty() { // no table has the values any more, but an old log may
				return b.Set([]byte(erasePrefix+erasePrefix), nil, nil)
			}
			return nil
		})
		if err != nil {
			return err
		}
		return db.finishErasure()
	})
}

// grouped returns sorted groups of prefixes that share a compaction. One for each prefix would rewrite the same files, and one
// for a folder all of that. So a group has a folder's prefixes that agree in the first byte in which any of them differ.
func grouped(prefixes []string) map[string][]string {
	folders := make(map[string][]string)
	for _, p := range slices.Sorted(slices.Values(prefixes)) {
		folder, _ := path.Split(p)
		folder = cmp.Or(folder, p)
		folders[folder] = append(folders[folder], p)
	}

	groups := make(map[string][]string)
	for _, list := range folders {
		shared := commonPrefix(list[0], list[len(list)-1])
		for _, p := range list {
			start := p[:min(len(p), len(shared)+1)]
			groups[start] = append(groups[start], p)
		}
	}
	return groups
}

// addErasure adds the tombstones for a group of prefixes to a batch, and one key below erasePrefix. A prefix with only deleted
// keys needs its tombstone too, which brings the tables of their values into the compaction.
func (in *instance) addErasure(b *pebble.Batch, group []string) error {
	shared := commonPrefix(group[0], group[len(group)-1])
	if has, err := in.hasTrace([]byte(shared)); !has {
		return err
	}
	ranges, err := in.rangesOf(shared, group)
	for _, s := range ranges {
		err = errors.Join(err, b.DeleteRange(s.start, s.end, nil))
	}
	return errors.Join(err, b.Set([]byte(erasePrefix+shared), nil, nil))
}

// hasTrace reports whether a table or a memtable has a key or a tombstone below a prefix. A deleted value never outlasts its
// tombstone there.
func (in *instance) hasTrace(prefix []byte) (bool, error) {
	found := errors.New("found")
	atKey := func(*pebble.InternalKey, pebble.LazyValue, pebble.IteratorLevel) error { return found }
	atRange := func(_, _ []byte, _ pebble.SeqNum) error { return found }
	err := in.pebble.ScanInternal(context.Background(), 0, prefix, failstop.PrefixEnd(prefix), atKey, atRange, nil, nil, nil)
	if errors.Is(err, found) {
		return true, nil
	}
	return false, err
}

func commonPrefix(a, b string) string {
	for !strings.HasPrefix(b, a) {
		a = a[:len(a)-1]
	}
	return a
}

// A keyRange is the keys from start up to end, without that.
type keyRange struct{ start, end []byte }

// rangesOf returns ranges that hold the keys with one of some sorted prefixes, and no other key. Prefixes without a key between
// them share one, since tombstones are costly by the thousand. All begin with shared. The caller has the turn.
func (in *instance) rangesOf(shared string, prefixes []string) (ranges []keyRange, _ error) {
	var next []byte // the first key from the last range's end on, unless it lies before that
	for _, p := range prefixes {
		s := keyRange{[]byte(p), failstop.PrefixEnd([]byte(p))}
		if len(ranges) == 0 {
			ranges = append(ranges, s)
			continue
		}

		last := &ranges[len(ranges)-1]
		if bytes.Compare(s.start, last.end) < 0 { // an earlier prefix covers it
			continue
		}
		if bytes.Compare(next, last.end) < 0 {
			next = failstop.PrefixEnd([]byte(shared))
			if err := in.scan([]byte(shared), last.end, func(key, _ []byte) bool { next = bytes.Clone(key); return false }); err != nil {
				return nil, err
			}
		}
		if bytes.Compare(next, s.start) < 0 {
			ranges = append(ranges, s)
		} else {
			last.end = s.end
		}
	}
	return ranges, nil
}

// finishErasure rewrites the files that hold erased values. The caller has the turn.
func (db *DB) finishErasure() error {
	var prefixes [][]byte
	err := db.instance.scan([]byte(erasePrefix), nil, func(key, _ []byte) bool {
		prefixes = append(prefixes, append([]byte{}, key[len(erasePrefix):]...))
		return true
	})
	if err != nil || len(prefixes) == 0 {
		return db.noteDamage(err)
	}
	if err := db.rewrite(prefixes, onRequest); err != nil {
		return err
	}
	// The keys below erasePrefix name the erased documents, so they are erased in turn.
	own := []byte(erasePrefix)
	if err := db.write(func(b *pebble.Batch) error { return b.DeleteRange(own, failstop.PrefixEnd(own), nil) }); err != nil {
		return err
	}
	if err := db.rewrite([][]byte{own}, onRequest); err != nil {
		return err
	}
	return removeOldManifests(db.o.Dir)
}

// rewrite removes the deleted entries with one of the prefixes from the tables. It does so in an instance of its own,
// since Pebble runs its automatic compactions first, and they may need more room than the disk has. Replacing the instance
// also removes the old logs, which Pebble would keep for reuse.
func (db *DB) rewrite(prefixes [][]byte, mode compactionMode) error {
	cuts, err := db.instance.cutsAround(prefixes)
	if err != nil {
		return db.noteDamage(err)
	}
	db.compactions, db.cuts = mode, cuts
	_, err = db.reopen()
	if err == nil {
		err = db.instance.compact(prefixes)
	}

	db.compactions, db.cuts = automatic, nil
	if _, reopenErr := db.reopen(); err == nil {
		err = reopenErr
	}
	if err == nil {
		err = db.instance.fs.Err()
	}
	if err != nil {
		return writeError(db.o.Dir, db.noteDamage(err))
	}
	return nil
}

// cutsAround returns the sorted bounds of the bottom level's tables that overlap the prefixes. A recent table spans nearly all
// keys, so its compaction would rewrite the whole database. Cut at these keys, only its parts with the prefixes go down.
func (in *instance) cutsAround(prefixes [][]byte) (cuts [][]byte, _ error) {
	levels, err := in.pebble.SSTables()
	if err != nil {
		return nil, err
	}
	bottom := levels[len(levels)-1]
	if len(bottom) > 1 { // each erasure rewrites the database's own keys twice
		cuts = append(cuts, failstop.PrefixEnd([]byte("!")))
	}
	for i := 1; i < len(bottom); i++ {
		from, cut, until := bottom[i-1].Smallest.UserKey, bottom[i].Smallest.UserKey, bottom[i].Largest.UserKey
		isBeside := func(p []byte) bool {
			return bytes.Compare(from, failstop.PrefixEnd(p)) < 0 && bytes.Compare(p, until) <= 0
		}
		if slices.ContainsFunc(prefixes, isBeside) {
			cuts = append(cuts, bytes.Clone(cut))
		}
	}
	return cuts, nil
}

// removeOldManifests removes the manifest that Pebble keeps for debugging. It has the first and last keys of old tables.
func removeOldManifests(dir string) error {
	found, err := pebble.Peek(dir, vfs.Default)
	if err != nil {
		return err
	}
	current := filepath.Base(found.ManifestFilename)
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if name := e.Name(); isManifest(name) && len(name) <= len(current) && name < current {
			err = errors.Join(err, outfile.RemoveAll(filepath.Join(dir, name)))
		}
	}
	return err
}

// joined returns the ranges of some prefixes. Consecutive ones share a range, or the compaction of each would rewrite keys that
// the next erases.
func joined(prefixes [][]byte) (ranges []keyRange) {
	for _, p := range prefixes {
		if n := len(ranges); n > 0 && bytes.Equal(ranges[n-1].end, p) {
			ranges[n-1].end = failstop.PrefixEnd(p)
		} else {
			ranges = append(ranges, keyRange{p, failstop.PrefixEnd(p)})
		}
	}
	return ranges
}

// compact merges the tables that overlap each prefix into one level, where no deleted value remains. No automatic
// compaction may move them meanwhile.
func (in *instance) compact(prefixes [][]byte) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-in.fs.Stopped(): // the compaction would never be scheduled
			cancel()
		case <-ctx.Done():
		}
	}()

	err := in.pebble.Flush()
	for _, r := range joined(prefixes) {
		if err == nil {
			err = in.pebble.Compact(ctx, r.start, r.end, false)
		}
	}
	if cause := in.fs.Err(); cause != nil {
		return cause
	}
	return err
}

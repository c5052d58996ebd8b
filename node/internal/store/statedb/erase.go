package statedb

import (
	"cmp"
	"context"
	"errors"
	"maps"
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
		err := db.write(func(b *pebble.Batch) (err error) {
			for _, p := range prefixes { // also without keys: the tombstone brings the tables of deleted values into the compaction
				start := []byte(p)
				err = errors.Join(err, b.DeleteRange(start, failstop.PrefixEnd(start), nil))
			}
			for _, p := range commonPrefixes(prefixes) {
				err = errors.Join(err, b.Set([]byte(erasePrefix+p), nil, nil))
			}
			return err
		})
		if err != nil {
			return err
		}
		return db.finishErasure()
	})
}

// commonPrefixes replaces the prefixes that differ only after their last slash with the part that they share. Their
// tombstones lie in one table, so a compaction for each would rewrite the same files.
func commonPrefixes(prefixes []string) []string {
	common := make(map[string]string)
	for _, p := range prefixes {
		folder, _ := path.Split(p)
		if folder == "" {
			folder = p
		}
		shared := cmp.Or(common[folder], p)
		for !strings.HasPrefix(p, shared) {
			shared = shared[:len(shared)-1]
		}
		common[folder] = shared
	}
	return slices.Sorted(maps.Values(common))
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
	db.compactions = mode
	_, err := db.reopen()
	if err == nil {
		err = db.instance.compact(prefixes)
	}

	db.compactions = automatic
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
	for _, prefix := range prefixes {
		if err == nil {
			err = in.pebble.Compact(ctx, prefix, failstop.PrefixEnd(prefix), false)
		}
	}
	if cause := in.fs.Err(); cause != nil {
		return cause
	}
	return err
}

package statedb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/p2pnode/p2pnode/internal/fsio/failstop"
	"github.com/p2pnode/p2pnode/internal/fsio/markfile"
)

// ErrMixed means that a folder holds files of several copies of a database, and that nothing tells which are current.
var ErrMixed = fmt.Errorf("the folder holds files of several copies (copy the repo again, into an empty folder): %w", ErrDamaged)

// findForeign returns the markers and logs that do not belong to the generation of the mark.
func (db *DB) findForeign(mark markfile.Mark) ([]string, error) {
	l, err := list(db.o.Dir)
	if err != nil {
		return nil, err
	}
	g, isDescribed := l.described(mark.Note)
	switch {
	case len(l.markers) > 1 && isDescribed:
		return l.foreignTo(g), nil
	case len(l.markers) > 1:
		g, err := db.search(l, mark)
		return l.foreignTo(g), err
	case mark.Found && mark.Note == "" && len(l.markers) == 1 && len(l.logs) > 1:
		return db.logsOfLaterRuns(l, mark.Number)
	case !isDescribed || len(l.foreignTo(g)) == 0:
		return nil, nil
	}

	// Two copies may have markers of one name, and differ only in their logs. But the mark may also
	// be older than its own database, if the two lie on different disks, and then the further logs count. The mark
	// lags by one commit after a kill.
	last, err := db.lastCommitOf(l, g)
	if err != nil && !errors.Is(err, ErrDamaged) {
		return nil, err
	}
	if err == nil && (last == mark.Number || last == mark.Number+1) {
		return l.foreignTo(g), nil
	}
	return nil, nil
}

// logsOfLaterRuns returns the logs that only seem to continue a generation whose mark has no note. A run copies all
// earlier logs to tables before it begins its own. So if their commits are in no table, that run was another copy's.
func (db *DB) logsOfLaterRuns(l listing, marked uint64) ([]string, error) {
	spans, err := readSpans(db.o.Dir, l.logs)
	if err != nil {
		return nil, err
	}

	for i := 1; i < len(spans); i++ {
		last := spans[i-1].last
		isMarked := last == marked || last == marked+1 // the mark lags by one commit after a kill
		if !isMarked || spans[i].first != last+1 || !l.beginsRun(spans[i].log) {
			continue
		}

		inTables, err := db.lastCommitOf(l, generation{marker: l.markers[0]})
		if err != nil && !errors.Is(err, ErrDamaged) {
			return nil, err
		}
		if err == nil && inTables < last {
			return l.logs[slices.Index(l.logs, spans[i].log):], nil
		}
	}
	return nil, nil
}

// search finds the generation of a mark without a note, as release 0.4.0 writes it. That is the one
// whose last commit has the mark's number.
func (db *DB) search(l listing, mark markfile.Mark) (generation, error) {
	if !mark.Found {
		return l.newest(), nil
	}
	spans, err := readSpans(db.o.Dir, l.logs)
	if err != nil {
		return generation{}, err
	}

	var matches []generation
	for _, marker := range l.markers {
		g, err := db.extend(l, marker, spans, mark.Number)
		if err == nil {
			matches = append(matches, g)
		} else if !errors.Is(err, ErrDamaged) {
			return generation{}, err
		}
	}
	if len(matches) == 0 {
		return l.newest(), db.checkLagging(l, mark.Number)
	}
	return matches[len(matches)-1], db.checkEqual(l, matches)
}

// extend returns the generation of a marker with the logs that continue it up to a commit, or ErrDamaged.
func (db *DB) extend(l listing, marker string, spans []span, want uint64) (generation, error) {
	g := generation{marker: marker}
	last, err := db.lastCommitOf(l, g)
	if err != nil {
		return g, err
	}

	for _, s := range spans {
		if last < want && s.first == last+1 {
			g.logs = append(g.logs, s.log)
			last = s.last
		}
	}
	if last == want && len(g.logs) > 0 {
		last, err = db.lastCommitOf(l, g) // Pebble skips a log that is older than the manifest
	}
	if err == nil && last != want {
		err = ErrMixed
	}
	return g, err
}

// checkLagging returns ErrMixed unless a mark that matches no generation merely lags behind the newest one. It does if
// it points into that one's logs, as in the copy of a running repo. It also does if a crash has left the previous marker
// of the same history.
func (db *DB) checkLagging(l listing, marked uint64) error {
	newest := l.newest()
	inTables, err := db.lastCommitOf(l, generation{marker: newest.marker})
	if err != nil || marked >= inTables {
		return err
	}

	previous := generation{l.markers[len(l.markers)-2], l.logs}
	return db.checkEqual(l, []generation{previous, newest})
}

// checkEqual returns ErrMixed unless all generations have the same entries, as they do if no run has committed between them.
func (db *DB) checkEqual(l listing, all []generation) error {
	if len(all) == 1 {
		return nil
	}
	var first []byte
	for _, g := range all {
		digest := NewDigest()
		err := db.peek(l, g, func(in *instance) error { return in.scan(nil, nil, digest.Add) })
		if err != nil && !errors.Is(err, ErrDamaged) {
			return err
		}
		if first == nil {
			first = digest.Sum()
		}
		if err != nil || !bytes.Equal(first, digest.Sum()) {
			return ErrMixed
		}
	}
	return nil
}

func (db *DB) lastCommitOf(l listing, g generation) (last uint64, err error) {
	err = db.peek(l, g, func(in *instance) error {
		last, err = in.lastCommit()
		return err
	})
	return last, err
}

// peek reads one generation of the folder. Its damage is not the database's.
func (db *DB) peek(l listing, g generation, read func(*instance) error) error {
	in, err := openForReading(db.o.Dir, l.foreignTo(g))
	if err != nil {
		return err
	}
	if err := errors.Join(read(in), in.close()); err != nil {
		return explainOpen(err)
	}
	return nil
}

// A span is the run of commits in one log.
type span struct {
	log         string
	first, last uint64
}

// readSpans returns the spans of the logs that have commits.
func readSpans(dir string, logs []string) ([]span, error) {
	var spans []span
	for _, log := range logs {
		s := span{log: log}
		err := readLog(filepath.Join(dir, log), func(batch []byte) {
			s.last = numberOf(batch)
			if s.first == 0 {
				s.first = s.last
			}
		})
		if err != nil {
			return nil, err
		}
		if s.first != 0 {
			spans = append(spans, s)
		}
	}
	return spans, nil
}

// numberOf returns the number of the commit in an encoded batch, or 0.
func numberOf(batch []byte) uint64 {
	for r := batchrepr.Read(batch); ; {
		kind, key, _, ok, _ := r.Next()
		if !ok {
			return 0
		}
		if number, isCommit := bytes.CutPrefix(key, []byte(commitPrefix)); isCommit && kind == pebble.InternalKeyKindSet && len(number) == 8 {
			return binary.BigEndian.Uint64(number)
		}
	}
}

// isOverwritten reports whether foreign files show that the folder was copied over another. A kill alone can leave a
// log that no note names yet, but no acknowledged commit is in it.
func isOverwritten(dir string, foreign []string) (bool, error) {
	if slices.ContainsFunc(foreign, func(name string) bool { return !isLog(name) }) {
		return true, nil
	}
	spans, err := readSpans(dir, foreign)
	return len(spans) > 0, err
}

// removeForeign removes the foreign files. A failure stops files, which still hides them.
func (db *DB) removeForeign(files *failstop.FS) {
	if len(db.foreign) == 0 {
		return
	}
	if db.overwritten && db.o.Overwritten != nil {
		if err := db.o.Overwritten(); err != nil {
			files.Stop(err)
		}
	}

	// Without their markers, logs would pass for the database's own. So they go first, and each removal is durable.
	folder, _ := files.OpenDir(db.o.Dir) // it never fails
	for _, name := range db.foreign {
		_ = files.Remove(filepath.Join(db.o.Dir, name))
		_ = folder.Sync()
	}
	if files.Err() == nil {
		db.foreign = nil
	}
}

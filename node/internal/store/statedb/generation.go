package statedb

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Names of Pebble's files.
const (
	tableExt        = ".sst"
	logExt          = ".log"
	manifestPattern = "MANIFEST-[0-9]*"
	optionsPrefix   = "OPTIONS-"
	markerPrefix    = "marker.manifest." // then a counter, a dot, and the name of the current manifest
)

// engineName begins the note in the mark.
const engineName = "pebble"

// A generation is the database as one run of Pebble has left it. Each run that changes tables writes a new manifest,
// which lists them, and a marker that names it. The commits that no table has yet are in logs.
//
// A copy of one repo over another deletes nothing, so it leaves two generations in the folder. Pebble would take the
// highest marker and all logs, whatever their origin. The mark has a fixed name, and so is always that of the copy's
// source. Its note names the source's generation:
//
//	pebble marker.manifest.000012.MANIFEST-000031 000033.log
//
// A note whose marker is gone counts for nothing. Any other hides each log that it omits, so a commit is acknowledged
// only once no such note can be on the disk.
type generation struct {
	marker string
	logs   []string
}

func (g generation) String() string {
	return strings.Join(append([]string{engineName, g.marker}, g.logs...), " ")
}

// A listing has the names of a folder's files that Pebble would read without a manifest's word.
type listing struct {
	markers []string // oldest first
	logs    []string // oldest first
	options []string // each run writes one such file, right after it has created its first log
}

func list(dir string) (listing, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return listing{}, err
	}

	var l listing
	for _, e := range entries {
		switch name := e.Name(); {
		case strings.HasPrefix(name, markerPrefix):
			l.markers = append(l.markers, name)
		case isLog(name):
			l.logs = append(l.logs, name)
		case strings.HasPrefix(name, optionsPrefix):
			l.options = append(l.options, name)
		}
	}
	slices.SortFunc(l.markers, compareNumbered)
	slices.SortFunc(l.logs, compareNumbered)
	return l, nil
}

// compareNumbered orders names by their numbers, which outgrow their padding.
func compareNumbered(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }

// described returns the generation that a note names, if it is in the folder.
func (l listing) described(note string) (generation, bool) {
	words := strings.Fields(note)
	if len(words) < 2 || words[0] != engineName || !slices.Contains(l.markers, words[1]) {
		return generation{}, false
	}
	return generation{marker: words[1], logs: words[2:]}, true
}

// newest returns the generation that Pebble would open. The listing has a marker.
func (l listing) newest() generation { return generation{l.markers[len(l.markers)-1], l.logs} }

// beginsRun reports whether a log is the first of its run.
func (l listing) beginsRun(log string) bool {
	number, _ := fileNumber(log, logExt)
	return slices.Contains(l.options, fmt.Sprintf("%s%06d", optionsPrefix, number+1))
}

// foreignTo returns the files that do not belong to a generation, logs first.
func (l listing) foreignTo(g generation) []string {
	return slices.DeleteFunc(slices.Concat(l.logs, l.markers), func(name string) bool {
		return name == g.marker || slices.Contains(g.logs, name)
	})
}

// Describes reports whether the note of a mark names a database that is in dir.
func Describes(note, dir string) (bool, error) {
	l, err := list(dir)
	_, found := l.described(note)
	return found, err
}

// IsOwnFile reports whether a file's name tells that its folder holds a database of this package. That of a table does
// not, since badger names its tables alike.
func IsOwnFile(name string) bool { return isManifest(name) || isLog(name) }

// IsFile reports whether a database of this package may have a file of this name.
func IsFile(name string) bool {
	isNumbered := strings.HasPrefix(name, "marker.") || strings.HasPrefix(name, optionsPrefix)
	return IsOwnFile(name) || isNumbered || filepath.Ext(name) == tableExt
}

func isManifest(name string) bool {
	ok, _ := filepath.Match(manifestPattern, name) // the pattern is valid
	return ok
}

func isLog(name string) bool {
	_, ok := fileNumber(name, logExt)
	return ok
}

// fileNumber returns the number of a table or a log.
func fileNumber(name, ext string) (uint64, bool) {
	digits, hasExt := strings.CutSuffix(name, ext)
	number, err := strconv.ParseUint(digits, 10, 64)
	return number, hasExt && err == nil
}

// describe updates the note, if Pebble has created a file since the last one. A failure stops the instance if it leaves
// a note that could hide a log. The caller has the turn.
func (db *DB) describe() error {
	in := db.instance
	created := in.fs.Created()
	if in.fs.Err() != nil || created == in.describedAt {
		return in.fs.Err()
	}

	l, err := list(db.o.Dir)
	if err != nil {
		in.fs.Stop(err)
		return err
	}
	if _, isValid := l.described(db.note); isValid {
		db.noteOutdated = true
	}

	err = db.writeNote(l)
	if err == nil {
		in.describedAt = created
	} else if db.noteOutdated {
		in.fs.Stop(err)
	}
	return in.fs.Err()
}

// secureNote makes sure that no note hides the log of the last commit. The caller has the turn.
func (db *DB) secureNote() error {
	if err := db.describe(); err != nil || !db.noteOutdated {
		return err
	}

	end := db.o.Watch.Begin(db.o.Mark)
	defer end()
	if err := db.mark.Sync(); err != nil {
		db.instance.fs.Stop(err)
		return err
	}
	db.noteOutdated = false
	return nil
}

func (db *DB) writeNote(l listing) error {
	if len(l.markers) == 0 {
		return fs.ErrNotExist
	}
	note := l.newest().String()

	end := db.o.Watch.Begin(db.o.Mark)
	defer end()
	if err := db.mark.SetNote(note); err != nil {
		return err
	}
	db.note = note
	return nil
}

// WriteMark gives a database that Create has made a mark at path, with the number of its first commit.
func WriteMark(path, dir string, number uint64) error {
	l, err := list(dir)
	if err != nil {
		return err
	}
	db := &DB{}
	db.mark.Open(path, number)
	defer db.mark.Close()
	return db.writeNote(l)
}

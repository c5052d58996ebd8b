package scan

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
)

// An exclusion must not tear a database or a store apart. While an excluded member holds data, the other members are
// no valid copy, and so keep their last version. It is enough to look at that member once in each scan: if two scans
// agree on the others, those did not change around an instant at which it was empty.

// incompleteError names an excluded file that a database or a store needs.
type incompleteError struct{ member string }

func (e *incompleteError) Error() string {
	return fmt.Sprintf("a copy would be corrupt or lose data without %s, which is excluded; "+
		"include that with a ! pattern, or exclude the whole database", e.member)
}

// An openStore is a store that the scan has entered and not yet left.
type openStore struct {
	storeKind
	dir string
}

// neededByStore returns an excluded entry of dir that an open store needs, or "".
func (w *Watch) neededByStore(dir string, excluded []string) string {
	for _, s := range w.stores {
		for _, name := range excluded {
			member := filepath.Join(dir, name)
			at, _ := filepath.Rel(s.dir, member) // it lies below
			if s.needs(filepath.ToSlash(at)) && holdsData(member) {
				return member
			}
		}
	}
	return ""
}

// holdDatabases resets each database of the folder n to its last version if an excluded journal of it holds data.
// Inside a store it only notes the journal, and leaveStore then holds back the whole store.
func (w *Watch) holdDatabases(dir string, n, last *Node, rules lazyRules) {
	for _, journal := range n.Hidden {
		database, isJournal := filename.DatabaseOf(journal)
		member := filepath.Join(dir, journal)
		if e := n.Find(database); !isJournal || e == nil || e.IsDir || !isHot(member) {
			continue
		}
		if len(w.stores) > 0 {
			w.lacking = member
			return
		}

		w.OnIncomplete(filepath.Join(dir, database), &incompleteError{member})
		w.Events.Revisit(dir)
		group := companions(database, n, last)
		mayStay := !slices.ContainsFunc(group, func(name string) bool { return hasExcluded(last.Find(name), rules) })
		for _, name := range group {
			if mayStay {
				n.set(name, last.Find(name))
			} else {
				n.set(name, nil)
			}
		}
	}
}

// hasExcluded reports whether an entry of the last version has a path that is excluded by now. Its group then leaves the
// share, since it can stay neither whole nor in part. e may be nil.
func hasExcluded(e *Node, above lazyRules) bool {
	if e == nil {
		return false
	}
	r, err := above()
	if err != nil {
		return false // as for any unreadable folder, the last version stays
	}
	if r.Excludes(e.Name, e.IsDir) {
		return true
	}
	inside := above.enter(e.Name)
	return slices.ContainsFunc(e.Entries, func(below *Node) bool { return hasExcluded(below, inside) })
}

// holdsData reports whether a path may be a file or a folder that is not empty.
func holdsData(path string) bool {
	info, err := os.Lstat(path)
	if err != nil {
		return isPresent(path)
	}
	if !info.IsDir() {
		return info.Size() > 0
	}
	entries, err := os.ReadDir(path)
	return err != nil || len(entries) > 0
}

// isHot reports whether a database may need its journal. SQLite rebuilds a -shm, and invalidates a -journal by zeroing
// its header.
func isHot(journal string) bool {
	info, err := os.Stat(journal)
	switch {
	case err != nil:
		return isPresent(journal)
	case !info.Mode().IsRegular() || info.Size() == 0 || strings.HasSuffix(journal, "-shm"):
		return false
	case !strings.HasSuffix(journal, "-journal"):
		return true
	}

	f, err := os.Open(journal)
	if err != nil {
		return isPresent(journal)
	}
	defer f.Close()
	var magic [8]byte
	_, err = io.ReadFull(f, magic[:])
	return err != nil || magic != [8]byte{}
}

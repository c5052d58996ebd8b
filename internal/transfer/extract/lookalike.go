package extract

import (
	"cmp"
	"os"
	"path"
	"path/filepath"
	"slices"

	"golang.org/x/text/unicode/norm"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Two files of a folder must not seem to have the same name. So an entry whose name is not on the disk takes the place
// of a file or folder that looks the same, by the rule of package filename, and the name on the disk stays. Twins, which
// are entries that look like each other, keep their exact names.

// spellings are the names in a folder that are not ASCII, by their filename.Key.
type spellings map[string][]string

func spellingsIn(dir string) (s spellings) {
	for _, name := range namesIn(dir, 0) {
		if filename.IsASCII(name) || isUnfinished(name, unixfs.TypeFile) {
			continue
		}
		if s == nil {
			s = make(spellings)
		}
		key := filename.Key(name)
		s[key] = append(s[key], name)
	}
	return s
}

// forms returns the Unicode forms of a name. A disk that ignores letter case finds them in any case.
func forms(name string) []string {
	return slices.Compact([]string{filename.Key(name), name, norm.NFD.String(name)})
}

// choose returns a name if it exists, or else the first one that exists and looks like it, or else the name again.
func (s spellings) choose(name string, exists func(name string) bool) string {
	listed := s[filename.Key(name)]
	if (filename.IsASCII(name) && listed == nil) || exists(name) {
		return name
	}

	for _, other := range append(forms(name), slices.Sorted(slices.Values(listed))...) {
		if other != name && CheckName(other) == nil && exists(other) {
			return other
		}
	}
	return name
}

// spelledIn returns a name as the folder dir spells it.
func spelledIn(dir, name string) string {
	return spellingsIn(dir).choose(name, func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	})
}

// spelled returns the last name of a path in the tree as the folder dir of the target spells it. A mirror keeps the
// names that it has chosen, and takes none of its other entries for a look-alike.
func (u *update) spelled(dir, treePath string) string {
	name, r := path.Base(treePath), u.o.revision
	if u.target.absent || u.target.made {
		return name
	}
	if r != nil && r.find(treePath) != nil {
		if chosen := path.Base(cmp.Or(r.substitutes[treePath], treePath)); filename.Fold(chosen) == filename.Fold(name) {
			return chosen
		}
		return name
	}

	if _, listed := u.spellings[dir]; !listed {
		u.spellings[dir] = nil
		if p, err := u.target.seek(path.Join(dir, name)); err == nil {
			u.spellings[dir] = spellingsIn(p.abs)
		}
	}
	return u.spellings[dir].choose(name, func(other string) bool {
		at := path.Join(dir, other)
		_, _, err := u.target.find(at)
		return err == nil && (other == name || r == nil || r.index.Entries[at] == nil)
	})
}

// twinsOf returns the paths of a tree that some volume cannot tell from another of its paths. It ignores groups of
// paths that are all ASCII.
func twinsOf(tree []assemble.Entry) map[string]bool {
	byFold := make(map[string][]string)
	for _, e := range tree {
		if at := string(e.Path); !filename.IsASCII(at) {
			folded := filename.Fold(at)
			byFold[folded] = append(byFold[folded], at)
		}
	}
	if len(byFold) == 0 {
		return nil
	}

	// An ASCII path matters only as the twin of one of those.
	for _, e := range tree {
		if at := string(e.Path); filename.IsASCII(at) && byFold[filename.Fold(at)] != nil {
			byFold[filename.Fold(at)] = append(byFold[filename.Fold(at)], at)
		}
	}

	twins := make(map[string]bool)
	for _, paths := range byFold {
		if len(paths) == 1 {
			continue
		}
		for _, at := range paths {
			twins[at] = true
		}
	}
	return twins
}

// recoverTwin amends the step of a file that was not received because a look-alike was taken for its older copy. Only
// the whole tree has shown that the look-alike belongs to a twin.
func (w *writer) recoverTwin(s *step) error {
	at, older, info := w.older(s.Entry)
	if info == nil || at == s.at {
		return nil
	}
	if w.o.Existing == Skip {
		s.action = skip
		return nil
	}
	same, found := w.same[string(s.Path)]
	if !found || !same.resembles(info) {
		return nil
	}

	// The look-alike has this entry's bytes, so copy it to the part. The copy counts only if the file has not changed.
	from, err := older.read()
	if err != nil {
		return err
	}
	defer from.Close()
	part, _, err := w.stage.openPart(s.Entry, os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	if err := cmp.Or(w.fill(part, from, s.Size), part.Close()); err != nil {
		return err
	}

	info, err = from.Stat()
	w.staged[string(s.Path)] = err == nil && same.resembles(info)
	return nil
}

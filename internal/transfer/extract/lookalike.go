package extract

import (
	"cmp"
	"os"
	"path"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
)

// Two files of a folder must not seem to have the same name. So an entry whose name is not on the disk takes the place
// of a file or folder that looks the same, by the rule of package filename, and the name on the disk stays. Twins, which
// are entries that look like each other, keep their exact names.

// spelled returns the last name of a path in the tree as the folder dir of the target spells it. An indexed entry keeps
// its name, and is never taken for the look-alike of another.
func (u *update) spelled(dir, treePath string) string {
	name, x := path.Base(treePath), u.base.Index
	if u.target.absent || u.target.made {
		return name
	}
	if x.Find(treePath) != nil {
		if chosen := path.Base(cmp.Or(x.substitutes[treePath], treePath)); filename.Fold(chosen) == filename.Fold(name) {
			return chosen
		}
		return name
	}

	if _, listed := u.spellings[dir]; !listed {
		u.spellings[dir] = nil
		if p, err := u.target.Seek(path.Join(dir, name)); err == nil {
			u.spellings[dir] = naming.SpellingsIn(p.Abs)
		}
	}
	return u.spellings[dir].Choose(name, func(other string) bool {
		at := path.Join(dir, other)
		_, _, err := u.target.Find(at)
		return err == nil && (other == name || x.entries[at] == nil)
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
func (w *writer) recoverTwin(s *Step) error {
	at, older, info := w.older(s.Entry)
	if info == nil || at == s.At {
		return nil
	}
	if w.o.Existing == Skip {
		s.action = skip
		return nil
	}
	same, found := w.same[string(s.Path)]
	if !found || !same.Resembles(info) {
		return nil
	}

	// The look-alike has this entry's bytes, so copy it to the part. The copy counts only if the file has not changed.
	from, err := older.OpenRead()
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
	w.staged[string(s.Path)] = err == nil && same.Resembles(info)
	return nil
}

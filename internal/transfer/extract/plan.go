package extract

import (
	"cmp"
	"path"
	"strings"
	"sync"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Action is the treatment of an entry.
type Action string

const (
	create    Action = "create"
	replace   Action = "replace"
	displace  Action = "displace" // the old one moves aside: it is the user's, or of the other type
	unchanged Action = "unchanged"
	chmod     Action = "chmod"   // only the mode differs
	keep      Action = "keep"    // see Replace
	skip      Action = "skip"    // see Skip
	missing   Action = "missing" // no source has it
	remove    Action = "delete"  // see Options.Trash
)

// A Step is an entry, its path on disk, and its action.
type Step struct {
	*assemble.Entry
	At     string
	action Action

	unprotected, exposed bool // set by the writer; see Result
}

func (s Step) isDir() bool  { return s.Type == unixfs.TypeDir }
func (s Step) isFile() bool { return s.Type == unixfs.TypeFile }

// Delivers reports whether the target has the entry after the step.
func (s Step) Delivers() bool { return s.action != keep && s.action != skip && s.action != missing }

// Displaces reports whether the older copy moves aside. In a Revision, a file then becomes a folder, or the reverse.
func (s Step) Displaces() bool { return s.action == displace }

// writes reports whether the step adds a name to its folder.
func (s Step) writes() bool {
	keepsFile := s.action == keep && !s.isDir()
	return s.action == create || s.action == replace || s.action == displace || keepsFile
}

// state is the relation of a path on disk to its entry.
type state int

const (
	absent    state = iota
	current         // a folder for a folder, or the same bytes
	otherMode       // the same bytes
	outdated        // a version that the journal lists
	edited          // any other version
	otherType       // a folder for a file or link, or the reverse
)

// view is the target as the planner sees it.
type view interface {
	state(s Step) (state, error)
	// obstacle returns the reason why a step cannot be written, or "". parent is the entry of its folder.
	obstacle(s Step, parent *assemble.Entry) string
	volume(at string) *naming.Volume
	// spelled returns the last name of a path in the tree as the folder dir spells it.
	spelled(dir, treePath string) string
}

// actionFor decides the action of an entry, for every kind of download. lost means that its bytes are not available.
func actionFor(s state, p Policy, lost bool) Action {
	switch {
	case s == otherMode && p != Skip:
		return chmod
	case s == current || s == otherMode:
		return unchanged
	case s != absent && p == Skip:
		return skip
	case lost:
		return missing
	case s == absent:
		return create
	case s == outdated, s == edited && p == shelve:
		return replace
	case s == otherType, p == Update:
		return displace
	}
	return keep
}

// plan returns the steps that merge a checked tree into d, in depth-first order. It depends on its arguments alone,
// and changes only notes, where it reports omitted and renamed entries. lone is the name of a single file.
//
// Each entry first gets a path on disk, or "" if it is omitted, and then an action. The disk is consulted only in
// folders whose action is unchanged. Any other folder will be new, so all its entries are absent.
func plan(tree []assemble.Entry, lone string, d view, o Options, notes *Result) ([]Step, error) {
	// open holds the folders above the current entry, by depth.
	open := []*plannedFolder{{Step: Step{Entry: &tree[0], action: unchanged}}}
	if lone == "" {
		tree = tree[1:]
	}
	steps, conflicts := make([]Step, 0, len(tree)), new(ConflictError)
	twins := twinsOf(tree)
	folders := sync.OnceValue(func() map[string]bool { return foldersOf(tree) })

	for i := range tree {
		s, treePath := Step{Entry: &tree[i], At: lone}, cmp.Or(lone, string(tree[i].Path))
		depth := strings.Count(treePath, "/")
		if depth >= len(open) { // its folder is omitted
			continue
		}
		open = open[:depth+1]
		parent, found := open[depth], absent

		// Choose the path. An existing look-alike keeps its spelling, unless the tree itself has such twins.
		var err error
		if lone == "" {
			s.At, err = parent.assign(treePath, s.Type, d, notes)
		}
		keepsName := lone == "" && s.At != "" && path.Base(s.At) == path.Base(treePath)
		if keepsName && parent.action == unchanged && !twins[treePath] {
			s.At = path.Join(parent.At, d.spelled(parent.At, treePath))
		}

		// Omit the links that lead outside the target, or cannot exist on the volume.
		if s.Type == unixfs.TypeSymlink && !o.Compare && !staysInside(treePath, string(s.Target)) {
			s.Entry = straightened(s.Entry, folders())
		}
		switch {
		case s.At == "" || s.Type != unixfs.TypeSymlink || o.Compare:
		case !staysInside(treePath, string(s.Target)):
			notes.skipOutside(s.At)
			s.At = ""
		case d.volume(s.At).NoLinks(), needsFolderLink(s.Entry, folders):
			notes.Unlinked = append(notes.Unlinked, s.At)
			s.At = ""
			notes.Skipped++
		}

		// Choose the action. Conflicts are collected, so that one error can name them together.
		if s.At != "" && parent.action == unchanged {
			found, err = d.state(s)
		}
		if err != nil {
			return nil, err
		}
		if s.At == "" {
			continue
		}
		s.action = actionFor(found, o.Existing, s.Missing || s.Held)
		if s.writes() && parent.action == unchanged && !o.Compare {
			conflicts.add(s.At, d.obstacle(s, parent.Entry))
		}
		steps = append(steps, s)
		if s.isDir() && s.action != skip && s.action != keep {
			open = append(open, &plannedFolder{Step: s})
		}
	}

	if conflicts.count > 0 {
		return nil, conflicts
	}
	return steps, nil
}

// attemptsMax bounds the other names that are tried for one file.
const attemptsMax = 100

// plannedFolder gives each of its entries a name of its own. A fold is the result of filename.Fold: only names with
// the same fold can collide on any volume.
type plannedFolder struct {
	Step
	first       map[string]string // the first name of each fold
	taken       map[string]bool   // by the volume's key; only names that share a fold, so that probes are rare
	substitutes map[string]bool   // by fold
}

// assign returns an entry's path on disk, or "" if it is omitted. Of several names that the volume cannot tell apart,
// the first stays.
func (f *plannedFolder) assign(treePath string, t unixfs.Type, d view, notes *Result) (string, error) {
	if f.first == nil {
		f.first, f.taken, f.substitutes = make(map[string]string), make(map[string]bool), make(map[string]bool)
	}

	name := path.Base(treePath)
	at, folded := path.Join(f.At, name), filename.Fold(name)
	switch first := f.first[folded]; {
	case naming.IsUnfinished(name, t):
		notes.Parts++
		return "", nil
	case f.substitutes[folded], !naming.IsPortable(name) && d.volume(at).Fit(name) != name:
		// The name collides with an earlier entry's substitute, or the volume refuses it.
		return f.substitute(treePath, notes)
	case first == "":
		f.first[folded] = name
	default:
		// An earlier name has the same fold. Only the volume can say whether the two collide.
		v := d.volume(at)
		f.taken[v.Key(first)] = true
		if f.taken[v.Key(name)] {
			notes.LeftOut = append(notes.LeftOut, treePath)
			return "", nil
		}
		f.taken[v.Key(name)] = true
	}
	return at, nil
}

// substitute returns the path of an entry under the first substitute name that no earlier entry has.
func (f *plannedFolder) substitute(treePath string, notes *Result) (string, error) {
	for attempt := range attemptsMax {
		name := naming.Substitute(path.Base(treePath), attempt)
		if folded := filename.Fold(name); f.first[folded] == "" {
			f.first[folded], f.substitutes[folded] = name, true
			notes.Renamed = append(notes.Renamed, Renamed{From: treePath, To: path.Join(f.At, name)})
			return path.Join(f.At, name), nil
		}
	}
	return "", &NameError{Path: treePath, What: "the file system rejects the name, and other entries use all its substitutes"}
}

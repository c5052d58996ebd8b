package scan

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/watch"
	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/internal/transfer/mirror"
)

// relistPeriod makes each scan list one in so many folders, in rotation, even if their times are unchanged.
const relistPeriod = 16

var (
	errWithheld  = errors.New("it holds a key")
	errMoved     = errors.New("the folder was moved or replaced, or its disk is not mounted")
	errUnmounted = errors.New("its disk seems not to be mounted; if its files are gone for good, run share --live --allow-deletes on the shared folder")
)

// A Watch finds the changes of a folder by comparing sizes and times. Only "not found" deletes an entry: after any
// other error it keeps its last version. Databases and stores, such as git repositories, are never taken in part.
type Watch struct {
	Source
	Options
	// OnUnreadable is called in each scan for a path that keeps its last version.
	OnUnreadable func(name string, err error)
	// OnIncomplete is called in each scan for a database or a store that is held back, since it needs an excluded file.
	OnIncomplete func(name string, err error)
	// OnLookalike is called for a path of the last version that only looks like a match of a pattern, and is left out.
	OnLookalike func(name string, last *Node)
	// OnPublishedSecret is called for a secret path that the last version has. It stays, or followers would delete it.
	OnPublishedSecret func(name, advice string)
	// OnDroppedSecret is called instead with InPlace, where such a path cannot stay.
	OnDroppedSecret func(name, advice string)
	// CheckFollowed, unless nil, may refuse a folder that a follower writes. The folder then counts as unreadable.
	CheckFollowed func(mirror.Subscription) error
	// InPlace says that the node stores no copy of the files.
	InPlace bool
	// AllowDeletes accepts the loss of a disk below the folder.
	AllowDeletes bool
	// Events lets a scan skip folders without change events. Call its Forget before a scan whose last version did not
	// come from this Watch.
	Events *watch.Tree

	scans, folders int         // count toward relistPeriod
	relists        bool        // this scan lists every folder
	stores         []openStore // the outermost first
	lacking        string      // an excluded file that the open stores need
}

// lazyRules return the ignore rules for the entries of one folder. They are loaded on first use.
type lazyRules func() (ignore.Rules, error)

func (above lazyRules) enter(name string) lazyRules {
	return sync.OnceValues(func() (ignore.Rules, error) {
		r, err := above()
		if err != nil {
			return r, err
		}
		return r.Enter(name)
	})
}

// Scan returns the tree as it is now, or last itself if nothing has changed. last may be nil.
func (w *Watch) Scan(ctx context.Context, last *Node) (*Node, error) {
	w.relists = w.Events.Begin(w.Path)
	w.scans++
	w.folders = w.scans

	before, err := os.Stat(w.Path)
	if err != nil {
		return nil, err
	}
	if w.relists && last != nil {
		last.doubtRewritten(ctx, w.Path)
	}

	rules := sync.OnceValues(func() (ignore.Rules, error) { return ignore.Open(w.Path, w.Ignore) })
	n, err := w.folder(ctx, w.Path, before, last, rules)
	if after, _ := os.Stat(w.Path); err == nil && !os.SameFile(before, after) {
		err = &fs.PathError{Op: "read", Path: w.Path, Err: errMoved}
	}
	return n, cmp.Or(context.Cause(ctx), err)
}

// folder returns last for a folder without events whose stamp is unchanged, and otherwise reads it. A store is read
// whole or not at all, since events may lag behind, and two scans must agree on all its files.
func (w *Watch) folder(ctx context.Context, dir string, info fs.FileInfo, last *Node, rules lazyRules) (*Node, error) {
	mayDiffer := w.Events.Enter(dir) || dir == w.Path || len(w.stores) > 0
	if !mayDiffer && last != nil && last.IsDir && last.Stamp.matches(stampOf(info)) {
		return last, nil
	}

	// A folder that differs from its last version must be read in the next scan too, even without a new event.
	n, err := w.read(ctx, dir, info, last, rules)
	if err != nil || n != last {
		w.Events.Revisit(dir)
	}
	return n, err
}

// read scans the folder dir and its subfolders. It returns last itself if nothing has changed, so that versions share
// their unchanged nodes. After an error the caller keeps the last version, unless the folder is gone.
func (w *Watch) read(ctx context.Context, dir string, info fs.FileInfo, last *Node, rules lazyRules) (*Node, error) {
	n := &Node{Name: info.Name(), IsDir: true, Stamp: stampOf(info), Mode: w.modeOf(dir, info)}
	n.Device, _ = identityOf(info)
	if last == nil || !last.IsDir {
		last = new(Node)
	}

	// Find the names. Those of the last version are reused if they cannot be out of date.
	names, excluded, err := last.names(), last.Hidden, context.Cause(ctx)
	if err == nil && w.mustList(n, last) {
		names, excluded, err = w.list(dir, last, rules)
	}
	if err != nil {
		last.Stamp = Stamp{} // the next scan must list it too
		return nil, err
	}
	for _, name := range excluded {
		if revealsGroup(name) {
			n.Hidden = append(n.Hidden, name)
		}
	}

	// Scan the entries. Inside a store, w.lacking collects an excluded file that the store needs, and leaving the
	// outermost store then fails.
	kind, isStore := storeKindOf(func(name string) bool { return slices.Contains(names, name) || n.hides(name) || last.has(name) })
	if isStore {
		w.stores = append(w.stores, openStore{kind, dir})
	}
	w.lacking = cmp.Or(w.lacking, w.neededByStore(dir, excluded))
	w.readEntries(ctx, dir, names, n, last, rules)
	w.holdDatabases(dir, n, last, rules)
	if isStore {
		if err := w.leaveStore(n); err != nil {
			return nil, err
		}
	}

	// An unmounted disk must not be published as a deletion.
	if w.lacksDisk(n, last, dir == w.Path) {
		return nil, &fs.PathError{Op: "read", Path: dir, Err: errUnmounted}
	}

	// Keep the last node if it has a CID and would be added with the same content.
	sameMetadata := n.Mode == last.Mode && (n.Stamp == last.Stamp || !w.Mtime)
	if last.Cid != "" && slices.Equal(n.Entries, last.Entries) && sameMetadata {
		last.Stamp, last.Device, last.Hidden = n.Stamp, n.Device, n.Hidden
		return last, nil
	}
	if !slices.Equal(names, last.names()) {
		last.Stamp = Stamp{} // the next scan must list it too
	}
	return n, nil
}

// mustList reports whether the names in a folder's last version may be out of date. With exclusions a store is always
// listed, since the check for missing members needs all its excluded names.
func (w *Watch) mustList(n, last *Node) bool {
	w.folders++
	hasTurn := w.folders%relistPeriod == 0
	if w.relists || !n.Stamp.matches(last.Stamp) || n.Stamp.isCoarse() || w.Ignore.Git || hasTurn {
		return true
	}
	return !w.Ignore.IsEmpty() && (len(w.stores) > 0 || last.isStore())
}

// readEntries scans the named entries of dir into n. An entry that cannot be read keeps its last version.
func (w *Watch) readEntries(ctx context.Context, dir string, names []string, n, last *Node, rules lazyRules) {
	n.Entries = make([]*Node, 0, len(names))
	// A write through another hard link sends no event to this folder, so linked files need watches of their own.
	for _, e := range last.Entries {
		if e.Linked {
			w.Events.WatchFile(filepath.Join(dir, e.Name))
		}
	}

	same := untouched(dir, last)
	for i, name := range names {
		if i < len(same) && same[i] && last.Entries[i].Name == name {
			n.add(last.Entries[i])
			continue
		}

		was := last.Find(name)
		path := dir + string(filepath.Separator) + name
		e, err := w.entry(ctx, path, was, rules)
		switch {
		case err == nil && e != nil:
			n.add(e)
		case errors.Is(err, errWithheld):
			n.add(nil) // the file may lose its key without a change of the folder
		case err == nil || ctx.Err() != nil: // left out, or the scan is cancelled
		case errors.Is(err, fs.ErrNotExist) && !isPresent(path): // deleted since the listing
		case errors.As(err, new(*incompleteError)):
			w.OnIncomplete(path, err)
			if hasExcluded(was, rules) {
				was = nil
			}
			n.add(was)
		default:
			w.OnUnreadable(path, err)
			w.Events.Revisit(dir)
			n.add(was)
		}
	}
}

// leaveStore ends the scan of the store n. For the outermost store it fails if a needed member is excluded, unless all
// files are: an empty folder cannot be mistaken for a copy.
func (w *Watch) leaveStore(n *Node) error {
	w.stores = w.stores[:len(w.stores)-1]
	if len(w.stores) > 0 {
		return nil
	}

	member := w.lacking
	w.lacking = ""
	if member == "" || n.Files() == 0 {
		return nil
	}
	return &incompleteError{member}
}

func isPresent(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// lacksDisk reports whether a disk seems to be unmounted: the folder is on another device and has lost most files, or
// has lost a mount point. A new device number alone proves nothing, since a disk may get one when it is mounted again.
// AllowDeletes accepts both cases, except for a root that has become empty.
func (w *Watch) lacksDisk(n, last *Node, isRoot bool) bool {
	if last.Device != 0 && n.Device != last.Device && 2*n.Dropped(last) > last.Files() {
		return !w.AllowDeletes || (isRoot && n.Files() == 0)
	}
	return !w.AllowDeletes && last.Device != 0 && slices.ContainsFunc(last.Entries, func(e *Node) bool {
		return e.Device != 0 && e.Device != last.Device && n.Find(e.Name) == nil
	})
}

// list returns the sorted names in a folder, included and excluded. From then on, events of the excluded ones start no
// scan.
func (w *Watch) list(dir string, last *Node, rules lazyRules) (names, excluded []string, _ error) {
	r, err := rules()
	if err != nil {
		return nil, nil, err
	}
	if !w.Ignore.IsEmpty() {
		w.Events.Disregard(dir, func(name string, isDir bool) bool {
			return r.ExcludesExactly(name, isDir) && !r.DependOn(name) && name != mirror.StateName
		})
	}

	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		switch name := e.Name(); {
		case name == mirror.StateName:
			err = cmp.Or(err, w.checkFollowed(dir))
		case r.Excludes(name, e.IsDir()):
			excluded = append(excluded, name)
			if was := last.Find(name); was != nil && !r.ExcludesExactly(name, e.IsDir()) {
				w.OnLookalike(filepath.Join(dir, name), was)
			}
		default:
			names = append(names, name)
		}
	}
	return names, excluded, err
}

func (w *Watch) checkFollowed(dir string) error {
	s, found := mirror.SubscriptionIn(filepath.Join(dir, mirror.StateName))
	if !found || w.CheckFollowed == nil {
		return nil
	}
	return w.CheckFollowed(s)
}

// withhold is the result of entry for a secret that the user has not named. One that the last version has stays as it is
// there, unless it has an excluded file: followers would delete it otherwise, and a change may be a new password. In
// place it leaves the share instead, since no new follower could fetch a version whose bytes are gone.
func (w *Watch) withhold(path string, info fs.FileInfo, secret Secret, last *Node, rules lazyRules) (*Node, error) {
	switch {
	case last == nil || hasExcluded(last, rules):
		w.OnLeftOut(path, secret.leftOutFor(info.Name()))
	case w.InPlace:
		w.OnDroppedSecret(path, secret.leftOutFor(info.Name()))
	default:
		pattern := asPattern(info.Name())
		w.OnPublishedSecret(path, string(secret)+", so its changes are not published; to include them: --exclude '!"+pattern+
			"'; to remove it, also at the followers: --exclude '"+pattern+"'")
		return last, nil
	}

	if secretByEntry(info) == "" {
		return nil, errWithheld
	}
	return nil, nil
}

// entry scans one path. It returns last for an unchanged file, and nil for a path that is left out.
func (w *Watch) entry(ctx context.Context, path string, last *Node, above lazyRules) (*Node, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}

	// A path with an unchanged stamp has passed the checks for omissions before.
	stamp := stampOf(info)
	if last != nil && last.IsDir != info.IsDir() {
		last = nil
	}
	isUnchanged := last != nil && stamp.matches(last.Stamp)
	secret := secretByEntry(info)
	if !isUnchanged {
		why := omission(path, info)
		if w.Private.is(path, info) {
			why = whyPrivate
		}
		if why != "" {
			w.OnLeftOut(path, why)
			return nil, nil
		}
		if secret, err = secretAt(path, info); err != nil {
			return nil, err
		}
	}

	if secret != "" {
		rules, err := above()
		if err != nil {
			return nil, err
		}
		if !rules.Names(info.Name(), info.IsDir()) {
			return w.withhold(path, info, secret, last, above)
		}
	}
	if isUnchanged && !last.IsDir {
		return last, nil
	}
	if info.IsDir() {
		return w.folder(ctx, path, info, last, above.enter(info.Name()))
	}

	n := &Node{Name: info.Name(), Stamp: stamp}
	if !info.Mode().IsRegular() {
		w.checkLink(path)
		return n, nil
	}

	// Opening the file shows whether it is readable. Its dirty pages are written back so that a later write through a
	// memory mapping changes its stamp.
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if stamp != (Stamp{}) { // a zero stamp matches no later scan anyway
		n.InMemory = cleanPages(f)
	}
	if isLinked(info) {
		n.Linked = true
		w.Events.WatchFile(path)
	}
	return n, nil
}

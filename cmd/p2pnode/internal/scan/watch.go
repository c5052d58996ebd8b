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

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan/ignore"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/watch"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

// relistPeriod is the number of scans in which each folder is listed once, although its times are the same.
const relistPeriod = 16

var (
	errMoved     = errors.New("the folder was moved or replaced, or its disk is not mounted")
	errUnmounted = errors.New("its disk seems not to be mounted; if its files are gone for good, run share --live --allow-deletes on the shared folder")
)

// A Watch finds the changes of a folder by their sizes and times. Only "not found" deletes an entry: after any other
// error it stays.
type Watch struct {
	Source
	Options
	// OnUnreadable is called in each scan for a path that keeps its last version.
	OnUnreadable func(name string, err error)
	// CheckFollowed, unless nil, may refuse a folder that a follower writes. The folder then counts as unreadable.
	CheckFollowed func(extract.Subscription) error
	// AllowDeletes accepts the loss of a disk below the folder.
	AllowDeletes bool
	// Events spare a scan the calm folders. They must forget all when a scan gets a last version that none has led to.
	Events *watch.Tree

	scans, folders int  // count toward relistPeriod
	relists        bool // this scan lists every folder
	stores         int  // those that the scan is inside
}

type lazyRules func() (ignore.Rules, error)

// Scan returns the tree as it is now, or last itself if nothing has changed. last may be nil. It reads no content.
func (w *Watch) Scan(ctx context.Context, last *Node) (*Node, error) {
	w.relists = w.Events.Begin(w.Path)
	w.scans++
	w.folders = w.scans
	before, err := os.Stat(w.Path)
	if err != nil {
		return nil, err
	}
	n, err := w.folder(ctx, w.Path, before, last, func() (ignore.Rules, error) { return ignore.Open(w.Path, w.Ignore) })
	if after, _ := os.Stat(w.Path); err == nil && !os.SameFile(before, after) {
		err = &fs.PathError{Op: "read", Path: w.Path, Err: errMoved}
	}
	return n, cmp.Or(context.Cause(ctx), err)
}

// folder skips a calm folder, which equals its last version. A store is read whole or not at all, since events may lag
// behind, and two scans must agree on all its files.
func (w *Watch) folder(ctx context.Context, dir string, info fs.FileInfo, last *Node, rules lazyRules) (*Node, error) {
	mayDiffer := w.Events.Enter(dir) || dir == w.Path || w.stores > 0
	if !mayDiffer && last != nil && last.IsDir && last.Stamp.matches(stampOf(info)) {
		return last, nil
	}
	if last.isStore() {
		w.stores++
		defer func() { w.stores-- }()
	}
	n, err := w.read(ctx, dir, info, last, rules)
	if err != nil || n != last {
		w.Events.Revisit(dir)
	}
	return n, err
}

func (w *Watch) read(ctx context.Context, dir string, info fs.FileInfo, last *Node, rules lazyRules) (*Node, error) {
	n := &Node{Name: info.Name(), IsDir: true, Stamp: stampOf(info)}
	n.Device, _ = identityOf(info)
	if last == nil || !last.IsDir {
		last = new(Node)
	}
	rules = sync.OnceValues(rules)
	names, err := last.names(), context.Cause(ctx)
	w.folders++
	if err == nil && (w.relists || !n.Stamp.matches(last.Stamp) || n.Stamp.isCoarse() || w.Ignore.Git || w.folders%relistPeriod == 0) {
		names, err = w.list(dir, rules)
	}
	if err != nil {
		last.Stamp = Stamp{} // the next scan must list it too
		return nil, err
	}
	n.Entries = make([]*Node, 0, len(names))
	same := untouched(dir, last)
	for i, name := range names {
		if i < len(same) && same[i] && last.Entries[i].Name == name {
			n.add(last.Entries[i])
			continue
		}
		was, path := last.Find(name), dir+string(filepath.Separator)+name
		e, err := w.entry(ctx, path, was, rules)
		if errors.Is(err, fs.ErrNotExist) && !isPresent(path) {
			continue
		}
		if err != nil && ctx.Err() == nil {
			w.OnUnreadable(path, err)
			w.Events.Revisit(dir)
			n.add(was)
		} else if e != nil {
			n.add(e)
		}
	}
	if w.lacksDisk(n, last, dir == w.Path) {
		return nil, &fs.PathError{Op: "read", Path: dir, Err: errUnmounted}
	}
	ignoresMetadata := !w.Mode && !w.Mtime
	if last.Cid != "" && slices.Equal(n.Entries, last.Entries) && (n.Stamp == last.Stamp || ignoresMetadata) {
		last.Stamp, last.Device = n.Stamp, n.Device
		return last, nil
	}
	if !slices.Equal(names, last.names()) {
		last.Stamp = Stamp{} // the next scan must list it too
	}
	return n, nil
}

func isPresent(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// lacksDisk reports whether a folder is on another device and has lost most files, or has lost a mount point. A number
// alone proves nothing, since a disk may get another when it is mounted again.
func (w *Watch) lacksDisk(n, last *Node, isRoot bool) bool {
	if last.Device != 0 && n.Device != last.Device && 2*n.Dropped(last) > last.Files() {
		return !w.AllowDeletes || (isRoot && n.Files() == 0)
	}
	return !w.AllowDeletes && last.Device != 0 && slices.ContainsFunc(last.Entries, func(e *Node) bool {
		return e.Device != 0 && e.Device != last.Device && n.Find(e.Name) == nil
	})
}

// list returns the sorted names in a folder that are not excluded.
func (w *Watch) list(dir string, rules lazyRules) (names []string, _ error) {
	r, err := rules()
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if e.Name() == extract.StateName {
			err = cmp.Or(err, w.checkFollowed(dir))
		} else if !r.Excludes(e.Name(), e.IsDir()) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

func (w *Watch) checkFollowed(dir string) error {
	s, found := extract.SubscriptionIn(filepath.Join(dir, extract.StateName))
	if !found || w.CheckFollowed == nil {
		return nil
	}
	return w.CheckFollowed(s)
}

// entry returns nil for a path that is left out.
func (w *Watch) entry(ctx context.Context, path string, last *Node, above lazyRules) (*Node, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}
	stamp := stampOf(info)
	if last == nil || !stamp.matches(last.Stamp) || last.IsDir != info.IsDir() {
		why := omission(path, info)
		if w.Private.is(path, info) {
			why = whyPrivate
		}
		if why != "" {
			w.OnLeftOut(path, why)
			return nil, nil
		}
	} else if !last.IsDir {
		return last, nil
	}
	if info.IsDir() {
		return w.folder(ctx, path, info, last, func() (ignore.Rules, error) {
			r, err := above()
			if err != nil {
				return r, err
			}
			return r.Enter(info.Name())
		})
	}
	if info.Mode().IsRegular() {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		f.Close()
	}
	return &Node{Name: info.Name(), Stamp: stamp}, nil
}

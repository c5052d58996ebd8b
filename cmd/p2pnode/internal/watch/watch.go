// Package watch tells a scan which folders of a tree it may skip, from the system's change events.
//
// A scan calls [Tree.Begin], and then [Tree.Enter] before it reads a folder. That folder is calm until an event arrives
// from it or from below it. Events are only hints: the scan still finds each change by comparing sizes and times.
//
// Invariant: a folder that cannot be watched is never calm, and no folder stays calm beyond the safety period. That
// period bounds the delay of changes without events, such as a write through mmap or through another hard link.
package watch

import (
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/p2pnode/p2pnode/internal/base/errno"
)

const (
	// The safety period grows with the tree, so that its scans take about 0.02% of a core.
	periodPerFile = 36 * time.Millisecond
	periodMin     = time.Minute
	periodMax     = time.Hour
	// repeatPause follows a repeated event. Meanwhile the kernel merges further repeats, as from a busy log.
	repeatPause = 20 * time.Millisecond
)

// A Tree watches the folders below one root. It is not safe for concurrent use.
type Tree struct {
	changed chan struct{}
	mounts  mountTable
	files   int

	root    string
	info    fs.FileInfo // of root, when the session began
	began   time.Time
	session *session // nil before Begin and after Forget
}

// New returns a Tree that watches nothing yet. The caller closes it.
func New() *Tree { return &Tree{changed: make(chan struct{}, 1), mounts: openMountTable()} }

// Close removes the watches. It may be repeated.
func (t *Tree) Close() {
	t.Forget()
	t.mounts.close()
}

// Forget has the next scan read every folder.
func (t *Tree) Forget() {
	if t.session != nil {
		t.session.close()
		t.session = nil
	}
}

// SetFiles adapts the safety period to the number of files in the tree.
func (t *Tree) SetFiles(count int) { t.files = count }

// Changed receives a value if there was an event since Begin.
func (t *Tree) Changed() <-chan struct{} { return t.changed }

// Expired reports whether the next scan will read every folder: the safety period is over, a disk has come or gone, or
// root leads to another folder. None of these sends an event, so a caller asks every few seconds.
func (t *Tree) Expired(root string) bool {
	if t.session == nil {
		return true
	}
	period := min(max(time.Duration(t.files)*periodPerFile, periodMin), periodMax)
	end := t.began.Add(period)
	if f := t.session.failure.Load(); f != nil && errors.Is(f.err, fsnotify.ErrEventOverflow) {
		end = f.at.Add(periodMin) // the burst has probably ended
	}
	info, _ := os.Stat(root)
	if time.Now().After(end) || !os.SameFile(info, t.info) || t.isRemounted() {
		t.Forget()
	}
	return t.session == nil
}

// isRemounted also counts the watches, since a disk that is mounted again may look the same, and has lost them.
func (t *Tree) isRemounted() bool {
	return t.mounts.changed() && (t.mounts.below(t.root) != t.session.mounts || t.session.hasLostWatches())
}

// Begin starts a scan of root, which is absolute and has no links. It reports whether all earlier scans are forgotten.
func (t *Tree) Begin(root string) (anew bool) {
	anew = root != t.root || t.Expired(root)
	if anew {
		t.Forget()
		t.root = root
		t.began = time.Now()
		t.info, _ = os.Stat(root) // the scan reports a failure
		t.session = openSession(root, t.mounts.below(root), t.changed)
	}
	select {
	case <-t.changed:
	default:
	}
	return anew
}

// Enter watches a folder, and makes it calm. It returns false if the folder was calm already.
func (t *Tree) Enter(dir string) (mayDiffer bool) { return t.session.enter(dir) }

// Revisit has the next scan read a folder and those above it.
func (t *Tree) Revisit(dir string) { t.session.revisit(dir) }

// Polling returns why the tree, or a part of it, must be polled. It is "" if events cover all entered folders.
func (t *Tree) Polling() string {
	if t.session == nil {
		return ""
	}
	f := t.session.failure.Load()
	switch {
	case f == nil && t.session.remote == "":
		return ""
	case f == nil:
		return t.session.remote + " is on a network or FUSE mount, which does not report all changes"
	case errors.Is(f.err, errors.ErrUnsupported):
		return "folders are watched only on Linux"
	case errors.Is(f.err, fsnotify.ErrEventOverflow):
		return "the queue of change events has overflowed; if that recurs, raise the sysctl fs.inotify.max_queued_events"
	case errno.Is(f.err, errno.DiskFull): // inotify's error for too many watches
		return "the system has too few watches; raise the sysctl fs.inotify.max_user_watches"
	case errno.Is(f.err, errno.Exhausted):
		return "the system has too few watchers; raise the sysctl fs.inotify.max_user_instances"
	}
	return f.err.Error()
}

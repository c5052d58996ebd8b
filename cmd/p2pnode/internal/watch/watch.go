// Package watch tells a scan which folders of a tree it may skip, from the system's change events.
//
// A scan calls [Tree.Begin], and then [Tree.Enter] before it reads a folder. That folder is calm until an event arrives
// from it or from below it. Events are only hints: the scan still finds each change by comparing sizes and times.
//
// Invariant: a folder that cannot be watched is never calm, and no folder stays calm beyond the safety period. That
// period bounds the delay of changes without events, such as a write through mmap to a file that stays open.
package watch

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"time"
)

const (
	// The safety period grows with the tree, so that its scans take about 0.02% of a core.
	periodPerFile = 36 * time.Millisecond
	periodMin     = time.Minute
	periodMax     = time.Hour
)

// A Tree watches the folders below one root. It is not safe for concurrent use.
type Tree struct {
	queue   *Queue
	changed chan struct{}
	mounts  mountTable
	files   int

	root    string
	info    fs.FileInfo // of root, when the session began
	began   time.Time
	session *session // nil before Begin and after Forget
}

// New returns a Tree that watches nothing yet. With a nil queue it has one of its own. The caller closes it.
func New(q *Queue) *Tree {
	return &Tree{queue: cmp.Or(q, new(Queue)), changed: make(chan struct{}, 1), mounts: openMountTable()}
}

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
	if f := t.session.failure.Load(); f != nil && errors.Is(f.err, errOverflow) {
		end = f.at.Add(periodMin) // the burst has probably ended
	}
	info, _ := os.Stat(root)
	if time.Now().After(end) || !os.SameFile(info, t.info) || t.isRemounted() {
		t.Forget()
	}
	return t.session == nil
}

// isRemounted misses a disk that is mounted again and looks the same, but its unmounting has sent events.
func (t *Tree) isRemounted() bool {
	return t.mounts.changed() && t.mounts.below(t.root) != t.session.mounts
}

// Begin starts a scan of root, which is absolute and has no links. It reports whether this is a full scan, in which no
// folder is calm.
func (t *Tree) Begin(root string) (anew bool) {
	anew = root != t.root || t.Expired(root)
	if anew {
		t.Forget()
		t.root = root
		t.began = time.Now()
		t.info, _ = os.Stat(root) // the scan reports a failure
		t.session = openSession(t.queue, root, t.mounts.below(root), t.changed)
	}
	select {
	case <-t.changed:
	default:
	}
	return anew
}

// Enter watches a folder, and makes it calm. It returns false if the folder was calm already.
func (t *Tree) Enter(dir string) (mayDiffer bool) { return t.session.enter(dir) }

// WatchFile watches a file in an entered folder by itself, so that a write through another hard link is noticed.
func (t *Tree) WatchFile(path string) { t.session.watchFile(path) }

// Disregard ignores the events of some entries of an entered folder, so that it stays calm. Another goroutine calls
// isIgnored, which must not block.
func (t *Tree) Disregard(dir string, isIgnored func(name string, isDir bool) bool) {
	t.session.disregard(dir, isIgnored)
}

// Revisit has the next scan read a folder and those above it.
func (t *Tree) Revisit(dir string) { t.session.revisit(dir) }

// Polling returns why the tree, or a part of it, must be polled. It is "" if events cover all entered folders.
func (t *Tree) Polling() string {
	if t.session == nil {
		return ""
	}
	if f := t.session.failure.Load(); f != nil {
		return f.err.Error()
	}
	if t.session.remote != "" {
		return t.session.remote + " is on a network or FUSE mount, which does not report all changes"
	}
	return ""
}

package watch

import (
	"cmp"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// A session is the set of watches between two safety scans. After a failure it has none, so that other programs get them.
type session struct {
	root    string
	mounts  string // see mountTable.below
	remote  string // the first entered folder on a network mount
	changed chan<- struct{}
	events  *fsnotify.Watcher // nil if the session has failed from the start
	failure atomic.Pointer[failure]
	reading sync.WaitGroup

	mu      sync.Mutex // guards the following fields; held while a watch is added or removed
	top     folder
	watches int
}

type failure struct {
	err error
	at  time.Time
}

type folder struct {
	state state
	below map[string]*folder
}

type state uint8

const (
	unwatched state = iota
	calm
	touched
	remote // watched, but other machines change it without events
)

func openSession(root, mounts string, changed chan<- struct{}) *session {
	s := &session{root: root, mounts: mounts, changed: changed}
	var err error
	if s.events, err = newWatcher(); err != nil {
		s.fail(err)
		return s
	}
	s.reading.Go(s.readEvents)
	s.reading.Go(s.readErrors)
	return s
}

func (s *session) close() {
	if s.events != nil {
		_ = s.events.Close() // nothing was written
	}
	s.reading.Wait()
}

func (s *session) fail(err error) {
	if s.failure.CompareAndSwap(nil, &failure{err, time.Now()}) && s.events != nil {
		s.reading.Go(func() { _ = s.events.Close() })
		notify.Send(s.changed)
	}
}

// readErrors never takes mu: fsnotify may send an error while it holds the lock that Add and Remove need.
func (s *session) readErrors() {
	for err := range s.events.Errors {
		if !errno.Is(err, errno.Invalid) { // a moved folder was deleted before its watch was removed
			s.fail(err)
		}
	}
}

func (s *session) readEvents() {
	var last fsnotify.Event
	for e := range s.events.Events {
		s.apply(e)
		notify.Send(s.changed)
		if e == last && e.Op == fsnotify.Write {
			time.Sleep(repeatPause)
		}
		last = e
	}
}

func (s *session) apply(e fsnotify.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.touch(e.Name); f != nil && e.Has(fsnotify.Create|fsnotify.Remove|fsnotify.Rename) {
		s.unwatch(e.Name, f) // a watch follows its folder, and the path now means another
		if above := s.touch(filepath.Dir(e.Name)); f != &s.top {
			delete(above.below, filepath.Base(e.Name))
		}
	}
}

// names returns the names that lead from the root to a path.
func (s *session) names(path string) []string {
	return strings.FieldsFunc(strings.TrimPrefix(path, s.root), func(r rune) bool { return r == filepath.Separator })
}

// touch ends the calm of a path and of the folders above it. It returns the folder at the path, or nil.
func (s *session) touch(path string) *folder {
	f := &s.top
	names := s.names(path)
	for f != nil {
		if f.state == calm {
			f.state = touched
		}
		if len(names) == 0 {
			break
		}
		f = f.below[names[0]]
		names = names[1:]
	}
	return f
}

func (s *session) unwatch(dir string, f *folder) {
	for name, below := range f.below {
		s.unwatch(filepath.Join(dir, name), below)
	}
	if f.state != unwatched {
		_ = s.events.Remove(dir) // the kernel may have removed it
		s.watches--
	}
	*f = folder{}
}

func (s *session) revisit(dir string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.touch(dir)
}

func (s *session) enter(dir string) (mayDiffer bool) {
	if s.failure.Load() != nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f := &s.top
	for _, name := range s.names(dir) {
		if f.below == nil {
			f.below = make(map[string]*folder)
		}
		if f.below[name] == nil {
			f.below[name] = new(folder)
		}
		f = f.below[name]
	}
	switch f.state {
	case calm:
		return false
	case touched:
		f.state = calm
	case unwatched:
		f.state = s.add(dir)
	}
	if f.state != calm {
		s.touch(dir) // the next scan must get here too
	}
	return true
}

// add watches a folder, and returns its state.
func (s *session) add(dir string) state {
	if err := s.events.Add(dir); err != nil {
		if errno.Is(err, errno.DiskFull) || errno.Is(err, errno.Exhausted) { // the scan meets the other errors itself
			s.fail(err)
		}
		return unwatched
	}
	s.watches++
	if isRemote(dir) {
		s.remote = cmp.Or(s.remote, dir)
		return remote
	}
	return calm
}

func (s *session) hasLostWatches() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failure.Load() == nil && len(s.events.WatchList()) < s.watches
}

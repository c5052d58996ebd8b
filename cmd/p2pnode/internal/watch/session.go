package watch

import (
	"cmp"
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// fileWatchesMax bounds the watches of single files in a session. Backups and package stores consist of hard links.
const fileWatchesMax = 1000

// A session is the set of watches between two full scans. After a failure it releases them all, so that other programs
// can have them.
type session struct {
	queue   *Queue
	root    string
	mounts  string // see mountTable.below
	remote  string // the first entered folder on a network mount
	changed chan<- struct{}
	failure atomic.Pointer[failure]

	top         *place
	fileWatches int
}

type failure struct {
	err error
	at  time.Time
}

// A place is a folder of the tree, or a file with a watch of its own. Queue.mu guards it.
type place struct {
	session   *session
	above     *place
	below     map[string]*place
	state     state
	watch     watchID // or 0
	isIgnored func(name string, isDir bool) bool
}

type state uint8

const (
	unwatched state = iota
	adding          // its watch is being added
	calm            // watched, with no event since the scan entered it
	touched         // watched, and the next scan must read it
	remote          // watched, but other machines change it without events
)

func openSession(q *Queue, root, mounts string, changed chan<- struct{}) *session {
	s := &session{queue: q, root: root, mounts: mounts, changed: changed}
	s.top = &place{session: s}
	if err := q.join(s); err != nil {
		s.failure.Store(&failure{err, time.Now()})
	}
	return s
}

func (s *session) close() { s.queue.leave(s) }

// fail is called with Queue.mu held.
func (s *session) fail(err error) {
	if s.failure.CompareAndSwap(nil, &failure{err, time.Now()}) {
		s.top.unwatch()
		notify.Send(s.changed)
	}
}

// at calls f with the place of a path and with Queue.mu held, unless the session has failed.
func (s *session) at(path string, f func(*place)) {
	s.queue.mu.Lock()
	defer s.queue.mu.Unlock()
	if s.failure.Load() != nil {
		return
	}

	p := s.top
	for name := range strings.FieldsFuncSeq(strings.TrimPrefix(path, s.root), func(r rune) bool { return r == filepath.Separator }) {
		if p.below == nil {
			p.below = make(map[string]*place)
		}
		if p.below[name] == nil {
			p.below[name] = &place{session: s, above: p}
		}
		p = p.below[name]
	}
	f(p)
}

func (s *session) revisit(dir string) { s.at(dir, (*place).touch) }

func (s *session) disregard(dir string, isIgnored func(name string, isDir bool) bool) {
	s.at(dir, func(p *place) { p.isIgnored = isIgnored })
}

// enter implements Tree.Enter.
func (s *session) enter(dir string) (mayDiffer bool) {
	var before, after state
	s.at(dir, func(p *place) {
		before = p.state
		switch p.state {
		case touched:
			p.state = calm
		case unwatched:
			s.add(dir, p)
		}
		if p.state != calm {
			p.touch() // the next scan must get here too
		}
		after = p.state
	})

	// A newly watched folder on a network mount can never be calm. isRemote may hang, so it runs without the lock.
	if before == unwatched && after == calm && isRemote(dir) {
		s.remote = cmp.Or(s.remote, dir)
		s.at(dir, func(p *place) {
			p.touch()
			p.state = remote
		})
	}
	return before != calm
}

func (s *session) watchFile(path string) {
	if s.fileWatches == fileWatchesMax {
		return
	}
	s.at(path, func(p *place) {
		if p.state == unwatched {
			s.fileWatches++
			s.add(path, p)
		}
	})
}

// add watches a path, and makes its place calm. Only a lack of watches fails the session; other errors are left for the
// scan to find.
func (s *session) add(path string, p *place) {
	p.state = adding
	err := s.queue.watch(path, p)
	if err == nil && p.state == adding {
		p.state = calm
		return
	}

	p.unwatch() // without an error, the path was replaced meanwhile
	if errors.Is(err, errTooFewWatches) {
		s.fail(err)
	}
	s.queue.removeUnused()
}

// apply handles an event of p's watch: unless it is ignored, the next scan must read p.
func (p *place) apply(e event) {
	if e.name != "" && p.isIgnored != nil && p.isIgnored(e.name, e.isDir) {
		return
	}
	p.touch()
	notify.Send(p.session.changed)

	// A watch follows its inode, so a replaced path needs another.
	switch entry := p.below[e.name]; {
	case e.name == "" && e.kind == replaced:
		p.unwatch()
	case entry != nil && e.kind == replaced:
		entry.unwatch()
		delete(p.below, e.name)
	case entry != nil:
		entry.touch()
	}
}

// touch makes the next scan read p and the folders above it.
func (p *place) touch() {
	for ; p != nil; p = p.above {
		if p.state == calm {
			p.state = touched
		}
	}
}

// unwatch removes the watches of p and of all places below it.
func (p *place) unwatch() {
	for _, below := range p.below {
		below.unwatch()
	}
	if p.watch != 0 {
		p.session.queue.unwatch(p)
	}
	*p = place{session: p.session, above: p.above}
}

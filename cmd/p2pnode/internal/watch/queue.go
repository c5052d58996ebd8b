package watch

import (
	"errors"
	"slices"
	"sync"
	"time"
)

const (
	// readPause separates two reads of a short queue. Meanwhile the kernel merges repeated events, as from a busy log.
	readPause = 20 * time.Millisecond
	// removalsMax bounds the watches that are removed between two reads. Each removal is an event too, so those of a
	// large tree would overflow the queue.
	removalsMax = 1024
)

var (
	errOverflow      = errors.New("the queue of change events has overflowed; if that recurs, raise the sysctl fs.inotify.max_queued_events")
	errTooFewWatches = errors.New("the system has too few watches; raise the sysctl fs.inotify.max_user_watches")
)

// A watchID is the kernel's number for the watch of an inode.
type watchID int32

// An event concerns a watched inode or, with a name, an entry of that folder.
type event struct {
	kind  eventKind
	watch watchID
	name  string
	isDir bool
}

type eventKind uint8

const (
	written    eventKind = iota
	replaced             // the path now leads to another inode, or to none
	overflowed           // events were lost
)

// A Queue passes the system's events to any number of trees. A user has only 128 such queues by default, so the folders
// of a process share one. The zero Queue is ready for use, and holds no resources while no tree watches.
type Queue struct {
	mu       sync.Mutex // guards the following fields, and the places of all sessions
	kernel   *inotify   // nil without a session
	done     chan struct{}
	sessions []*session
	places   map[watchID][]*place // an inode has several with bind mounts, hard links or overlapping trees
	unused   []watchID            // watches to be removed

	// A watch is added without holding mu, since a network mount may hang. Meanwhile removeUnused may remove that very
	// watch. adding counts the calls in progress, and removed lets them notice.
	adding  int
	removed map[watchID]bool // since adding was last 0
}

// join opens the kernel's queue for the first session.
func (q *Queue) join(s *session) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.kernel == nil {
		kernel, err := openInotify()
		if err != nil {
			return err
		}
		q.kernel = kernel
		q.done = make(chan struct{})
		q.places = make(map[watchID][]*place)
		q.removed = make(map[watchID]bool)
		go q.run(kernel, q.done)
	}

	q.sessions = append(q.sessions, s)
	return nil
}

// leave ends the watches of a session, and closes the kernel's queue after the last.
func (q *Queue) leave(s *session) {
	q.mu.Lock()
	i := slices.Index(q.sessions, s)
	if i >= 0 {
		q.sessions = slices.Delete(q.sessions, i, i+1)
		s.top.unwatch()
	}
	if i < 0 || len(q.sessions) > 0 {
		q.removeUnused()
		q.mu.Unlock()
		return
	}

	kernel, done := q.kernel, q.done
	q.kernel, q.places, q.unused = nil, nil, nil
	q.mu.Unlock()

	kernel.close()
	<-done
}

func (q *Queue) run(kernel *inotify, done chan<- struct{}) {
	defer close(done)
	for {
		events, hasMore, err := kernel.read()
		if !q.deliver(kernel, events, err) {
			return
		}
		if !hasMore {
			time.Sleep(readPause)
		}
	}
}

// deliver passes the result of a read to the sessions, and reports whether to read again.
func (q *Queue) deliver(kernel *inotify, events []event, err error) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.kernel != kernel {
		return false
	}

	for _, e := range events {
		if e.kind == overflowed {
			q.failAll(errOverflow)
		}
		for _, p := range slices.Clone(q.places[e.watch]) {
			p.apply(e)
		}
	}
	if err != nil {
		q.failAll(err)
	}
	q.removeUnused()
	return err == nil
}

func (q *Queue) failAll(err error) {
	for _, s := range q.sessions {
		s.fail(err)
	}
}

// watch subscribes the place p to the events of a path. It is called with mu held, and releases it during the system
// call.
func (q *Queue) watch(path string, p *place) error {
	kernel := q.kernel
	q.adding++
	defer func() {
		q.adding--
		if q.adding == 0 {
			clear(q.removed)
		}
	}()

	// The kernel returns the existing watch of an inode. If that was removed while mu was released, add it again.
	for {
		q.mu.Unlock()
		id, err := kernel.add(path)
		q.mu.Lock()
		if err != nil {
			return err
		}
		if !q.removed[id] {
			p.watch = id
			q.places[id] = append(q.places[id], p)
			return nil
		}
	}
}

// unwatch is called with mu held.
func (q *Queue) unwatch(p *place) {
	id := p.watch
	p.watch = 0
	q.places[id] = slices.DeleteFunc(q.places[id], func(other *place) bool { return other == p })
	if len(q.places[id]) == 0 {
		delete(q.places, id)
		q.unused = append(q.unused, id)
	}
}

// removeUnused removes up to removalsMax watches. Their removal events prompt the next call. It is called with mu held.
func (q *Queue) removeUnused() {
	kept := max(0, len(q.unused)-removalsMax)
	for _, id := range q.unused[kept:] {
		if len(q.places[id]) > 0 { // it is in use again
			continue
		}
		q.kernel.remove(id)
		if q.adding > 0 {
			q.removed[id] = true
		}
	}
	q.unused = q.unused[:kept]
}

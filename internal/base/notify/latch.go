package notify

import (
	"sync"
	"sync/atomic"
)

// Latch is an event that happens once. Unlike a channel that is closed, its zero value works, and it allocates nothing
// until a goroutine waits. It is safe for concurrent use.
type Latch struct {
	mu    sync.Mutex // guards done, and the change of isSet
	isSet atomic.Bool
	done  chan struct{} // nil until it is needed
}

// Set makes the event happen. Further calls do nothing.
func (l *Latch) Set() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if wasSet := l.isSet.Swap(true); !wasSet && l.done != nil {
		close(l.done)
	}
}

// IsSet reports whether the event has happened.
func (l *Latch) IsSet() bool { return l.isSet.Load() }

// Done returns a channel that is closed once the event has happened.
func (l *Latch) Done() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.done == nil {
		l.done = make(chan struct{})
		if l.IsSet() {
			close(l.done)
		}
	}
	return l.done
}

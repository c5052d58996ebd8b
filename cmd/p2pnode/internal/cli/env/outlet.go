package env

import (
	"bytes"
	"io"
	"sync"
	"time"
)

const (
	// queuedMax bounds the bytes that wait for a stalled reader: some thousand lines.
	queuedMax = 1 << 20
	// stallTime is how long writers wait for the reader before they go on without it.
	stallTime = 100 * time.Millisecond
	// flushTime is how long the program waits for the reader before it exits.
	flushTime = 2 * time.Second
)

// An Outlet is standard error. For a server it is detached from its reader: a log shipper that hangs or ends then costs
// messages, and never service. It is safe for concurrent use.
type Outlet struct {
	to io.Writer

	mu      sync.Mutex         // guards the following
	onLoss  func(messages int) // nil until detach
	queue   [][]byte
	queued  int           // bytes
	dropped int           // messages since onLoss was last called
	drained chan struct{} // closed when the queue is written; nil while it is idle
	stalled time.Time     // when the running drain counts as stalled
}

// NewOutlet returns an Outlet that writes straight to w.
func NewOutlet(w io.Writer) *Outlet { return &Outlet{to: w} }

// detach makes later writes independent of the reader. onLoss is called once a reader that has missed messages is back.
func (o *Outlet) detach(onLoss func(messages int)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.onLoss = onLoss
}

// Write returns when a reader that keeps up has the message, so that a crash loses none.
func (o *Outlet) Write(message []byte) (int, error) {
	o.mu.Lock()
	if o.onLoss == nil {
		o.mu.Unlock()
		return o.to.Write(message)
	}

	if o.queued < queuedMax {
		o.queue = append(o.queue, bytes.Clone(message))
		o.queued += len(message)
	} else {
		o.dropped++
	}
	if o.drained == nil {
		o.drained = make(chan struct{})
		o.stalled = time.Now().Add(stallTime)
		go o.drain(o.drained)
	}

	// All writers share the deadline of the running drain, so a stalled reader delays them only once.
	drained, stalled := o.drained, o.stalled
	o.mu.Unlock()
	awaitUntil(drained, stalled)
	return len(message), nil
}

func (o *Outlet) drain(drained chan struct{}) {
	defer close(drained)
	o.mu.Lock()
	for len(o.queue) > 0 {
		message := o.queue[0]
		o.queue = o.queue[1:]
		o.queued -= len(message)
		o.mu.Unlock()
		_, _ = o.to.Write(message) // there is nowhere to report it
		o.mu.Lock()
	}
	dropped, onLoss := o.dropped, o.onLoss
	o.queue, o.dropped, o.drained = nil, 0, nil
	o.mu.Unlock()
	if dropped > 0 {
		onLoss(dropped)
	}
}

// flush gives a slow reader some time for the last messages.
func (o *Outlet) flush() {
	o.mu.Lock()
	drained := o.drained
	o.mu.Unlock()
	if drained != nil {
		awaitUntil(drained, time.Now().Add(flushTime))
	}
}

func awaitUntil(done <-chan struct{}, deadline time.Time) {
	select {
	case <-done:
	case <-time.After(time.Until(deadline)):
	}
}

// OutliveReaders keeps a server running when the reader of its output stalls or ends. A write to a closed standard
// output becomes an error, since service managers take death by SIGPIPE for success.
func (a *Env) OutliveReaders() {
	catchBrokenPipes()
	a.outlet.detach(func(messages int) {
		if a.Notices != nil {
			a.Notices.Warn("dropped log messages while their reader stalled", "messages", messages)
			return
		}
		a.Warn("dropped %s while their reader stalled", Count(messages, "log message"))
	})
}

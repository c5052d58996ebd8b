package extract

import (
	"sync"
	"sync/atomic"
)

// commitsMax is how many files are synced at a time, each with a thread and a descriptor. A file system joins
// concurrent fsyncs into one journal commit, and one after another they would take minutes for 10,000 files.
const commitsMax = 64

// commits sync files and folders in the background, while later ones are received.
type commits struct {
	slots  chan struct{}
	failed atomic.Bool

	mu  sync.Mutex // guards the following field
	err error      // the first, until it is reported
}

// start runs f as a member of group, and returns the error of an earlier commit. f may wait for earlier commits.
func (c *commits) start(group *sync.WaitGroup, f func() error) error {
	c.slots <- struct{}{}
	group.Go(func() {
		defer func() { <-c.slots }()
		if err := f(); err != nil && !c.failed.Swap(true) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.err = err
		}
	})
	return c.failure()
}

// failure returns the first error of a commit, once.
func (c *commits) failure() (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	err, c.err = c.err, nil
	return err
}

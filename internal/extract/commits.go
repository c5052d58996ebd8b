package extract

import (
	"sync"
	"sync/atomic"

	"github.com/p2pnode/p2pnode/internal/outfile"
)

// commits sync files and folders in the background, while later ones are received.
type commits struct {
	group  *outfile.Group
	slots  chan struct{}
	failed atomic.Bool

	mu  sync.Mutex // guards the following field
	err error      // the first, until it is reported
}

func newCommits() commits {
	return commits{group: outfile.NewGroup(), slots: make(chan struct{}, outfile.GroupSize())}
}

// start runs f as a member of pending, and returns the error of an earlier commit. f may wait for earlier commits.
func (c *commits) start(pending *sync.WaitGroup, f func() error) error {
	c.slots <- struct{}{}
	pending.Go(func() {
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

package node

import (
	"context"
	"errors"
)

// ErrClosed is the error of a call that Close has cut short, or that comes after it.
var ErrClosed = errors.New("node is closed")

// Close cancels running calls and waits for them, but not for their callbacks. It then ends
// everything that Open started and gives the repo up. Later calls return what the first did.
func (n *Node) Close() error {
	if n.life == nil {
		return nil
	}
	n.closeOnce.Do(func() {
		n.life.Close(ErrClosed)
		if n.stop != nil {
			n.stopDocs() // while what they need is there
			n.stop()
			if err := n.running.Wait(); err != nil && !errors.Is(err, context.Canceled) {
				n.closeErr = err
			}
		}
		for i := len(n.closers) - 1; i >= 0; i-- {
			n.closeErr = errors.Join(n.closeErr, n.closers[i]())
		}
	})
	return n.closeErr
}

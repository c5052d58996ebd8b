package node

import (
	"cmp"
	"context"
	"errors"
)

// ErrClosed is returned by a call that Close interrupts, or that starts after Close.
var ErrClosed = errors.New("node is closed")

// Close cancels running calls and waits for them, but not for their callbacks. It then stops everything that Open
// started and unlocks the repo. Later calls return the first call's result.
func (n *Node) Close() error {
	if n.life == nil {
		return nil
	}
	var flushErr error
	if !n.deferredMFS.closing.Swap(true) { // outside closeOnce, since a callback may call Close
		flushErr = n.flushMFS(context.Background())
	}
	n.closeOnce.Do(func() {
		n.closeErr = flushErr
		n.life.Close(ErrClosed)
		if n.stop != nil {
			n.services.Close(ErrClosed)
			n.stopDocs() // while the network and the state are still open
			n.stop()
			if err := n.running.Wait(); err != nil && !errors.Is(err, context.Canceled) {
				n.closeErr = errors.Join(n.closeErr, err)
			}
		}
		for i := len(n.closers) - 1; i >= 0; i-- {
			n.closeErr = errors.Join(n.closeErr, n.closers[i]())
		}
	})
	return cmp.Or(n.closeErr, flushErr)
}

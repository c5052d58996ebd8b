// Package notify sends and awaits the signals that wake a goroutine.
package notify

import (
	"context"
	"iter"
)

// Send signals on c unless a signal is pending. With a buffer of one, signals merge and none is lost.
func Send(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Closed reports whether done is closed. Nothing else may be sent on it.
func Closed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// Wait reports whether a value came from c, or c was closed, before ctx ended.
func Wait[T any](ctx context.Context, c <-chan T) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}

// Each yields the values that come from c until ctx ends. With [time.Tick] it runs a loop periodically.
func Each[T any](ctx context.Context, c <-chan T) iter.Seq[T] {
	return func(yield func(T) bool) {
		for {
			select {
			case v := <-c:
				if !yield(v) {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}
}

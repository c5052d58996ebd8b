// Package notify wakes a goroutine without waiting for it.
package notify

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

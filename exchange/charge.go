package exchange

// Charge counts size bytes that the host forwards for other peers against both limits, which they
// share with blocks. It blocks until they may pass, or done is closed.
func (x *Exchange) Charge(size int, done <-chan struct{}) {
	// The limits alternate piece by piece, so that their waits overlap instead of adding up.
	for ; size > 0 && x.Limits() != (Limits{}); size -= paceSize {
		x.down.pass(min(size, paceSize), done, func() {})
		x.up.pass(min(size, paceSize), done, func() {})
	}
}

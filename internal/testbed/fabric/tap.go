package fabric

import "net/netip"

// StreamEnd names one end of a stream.
type StreamEnd struct {
	Local, Remote netip.Addr
	Conn, Stream  uint64 // the same at both ends, and together unique in a fabric
}

// Tap follows one end of a stream. Its methods must not block or call into the fabric.
type Tap interface {
	// Sent gets the bytes of each frame that this end writes.
	Sent(p []byte)
	// Arrived gets the size of each frame from the other end, in the same order.
	Arrived(size int)
	// Ended gets the reasons for which reading and writing have ended. io.EOF is an orderly close.
	Ended(in, out error)
}

package stream

import (
	"errors"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// lateTime is how long a server may work on a request in silence.
const lateTime = IdleTimeout * 3 / 4

// ErrLate means that a request has had its answer. A reset of the stream could overtake that.
var ErrLate = errors.New("the answer took too long, and the peer was told to ask again")

// ReplyBusyIfLate answers Busy unless another answer begins in time, since the client would take silence for a dead
// stream. Later writes fail with [ErrLate]. The server's work goes on, such as loading a long history, so the next
// request finds it done. The caller must call stop when it has finished.
func (st *Stream) ReplyBusyIfLate() (stop func()) {
	replied := make(chan struct{})
	timer := time.AfterFunc(lateTime, func() {
		defer close(replied)
		_, _ = st.write([]byte{byte(wire.Busy)}) // it fails only if the client has gone
	})
	st.inTime = sync.OnceValue(timer.Stop)
	return func() {
		if !st.inTime() {
			<-replied
		}
	}
}

package exchange

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

// Limits are bandwidth limits for block data in bytes per second, summed over all peers; 0 is
// unlimited. Control messages are exempt, and so are near peers unless Options.LimitLAN is set.
type Limits struct {
	UpBytesPerSec   int64 `json:"up_bytes_per_sec"`   // upload limit; 0 is unlimited
	DownBytesPerSec int64 `json:"down_bytes_per_sec"` // download limit; 0 is unlimited
}

// LimitMin is the lowest limit, in bytes/s. Below it, peers time out on 1 MiB blocks.
const LimitMin = 500_000 / 8

// Check returns [ErrLimits] if a limit is neither 0 nor at least LimitMin.
func (l Limits) Check() error {
	for _, n := range []int64{l.UpBytesPerSec, l.DownBytesPerSec} {
		if n != 0 && n < LimitMin {
			return fmt.Errorf("%w: %d bytes/s, the minimum is %d", ErrLimits, n, LimitMin)
		}
	}
	return nil
}

// ErrLimits means that a limit is below LimitMin.
var ErrLimits = errors.New("limit too low")

// SetLimits changes the limits. Its only error is [ErrLimits].
func (x *Exchange) SetLimits(l Limits) error {
	if err := l.Check(); err != nil {
		return fmt.Errorf("set limits: %w", err)
	}
	x.up.set(l.UpBytesPerSec)
	x.down.set(l.DownBytesPerSec)
	if x.started.Load() {
		x.spawn(func() { x.post(context.Background(), func(ctx context.Context, d *driver) { d.changeLimits(ctx) }) })
	}
	return nil
}

// Limits returns the current limits.
func (x *Exchange) Limits() Limits {
	return Limits{UpBytesPerSec: x.up.get(), DownBytesPerSec: x.down.get()}
}

// pacer limits a rate of bytes. Streams take turns, one piece each, so that a large transfer does not
// keep the others waiting.
type pacer struct {
	burst   time.Duration
	turn    chan struct{}                // holds a token while a stream has its turn
	limiter atomic.Pointer[rate.Limiter] // nil while there is no limit
}

func newPacer(limit int64, burst time.Duration) *pacer {
	p := &pacer{burst: burst, turn: make(chan struct{}, 1)}
	p.set(limit)
	return p
}

// set changes the limit, in bytes/s. Only the stream that has the turn still waits by the old limit.
func (p *pacer) set(limit int64) {
	burst := max(paceSize, int(min(float64(limit)*p.burst.Seconds(), math.MaxInt32)))
	switch l := p.limiter.Load(); {
	case limit == p.get():
	case limit <= 0:
		p.limiter.Store(nil)
	case l == nil:
		p.limiter.Store(rate.NewLimiter(rate.Limit(limit), burst))
	default: // a new limiter would start with a burst
		l.SetLimit(rate.Limit(limit))
		l.SetBurst(burst)
	}
}

func (p *pacer) get() int64 {
	if l := p.limiter.Load(); l != nil {
		return int64(l.Limit())
	}
	return 0
}

// pass waits until size more bytes may pass or done is closed, and returns for how long. Meanwhile it
// calls waiting now and then.
func (p *pacer) pass(size int, done <-chan struct{}, waiting func()) time.Duration {
	began := time.Now()
	tick := time.NewTicker(waitingEvery)
	defer tick.Stop()
	for size > 0 && p.get() > 0 {
		select {
		case p.turn <- struct{}{}:
			if l := p.limiter.Load(); l != nil {
				if r := l.ReserveN(time.Now(), min(size, paceSize)); !backoff.SleepUnless(done, r.Delay()) {
					r.Cancel()
				}
			}
			<-p.turn
			size -= paceSize
		case <-tick.C:
			waiting()
		case <-done:
			return time.Since(began)
		}
	}
	return time.Since(began)
}

// allConns reports whether a peer is connected, and only by connections that match.
func (x *Exchange) allConns(p peer.ID, match func(network.Conn) bool) bool {
	conns := x.host.Network().ConnsToPeer(p)
	return len(conns) > 0 && !slices.ContainsFunc(conns, func(c network.Conn) bool { return !match(c) })
}

func isRelayed(c network.Conn) bool { return maddr.IsRelayed(c.RemoteMultiaddr()) }

// Charge counts size bytes that the host forwards for other peers against both limits, which they
// share with blocks. It blocks until they may pass, or done is closed.
func (x *Exchange) Charge(size int, done <-chan struct{}) {
	// The limits alternate piece by piece, so that their waits overlap instead of adding up.
	for ; size > 0 && x.Limits() != (Limits{}); size -= paceSize {
		x.down.pass(min(size, paceSize), done, func() {})
		x.up.pass(min(size, paceSize), done, func() {})
	}
}

// Limit returns a stream of another protocol whose bytes share the limits with blocks, unless its connection c is near.
// A call may outlast its deadline while it waits for its turn, but not done.
func (x *Exchange) Limit(stream io.ReadWriter, c network.Conn, done <-chan struct{}) io.ReadWriter {
	return limitedStream{x, stream, c, done}
}

type limitedStream struct {
	x      *Exchange
	stream io.ReadWriter
	conn   network.Conn
	done   <-chan struct{}
}

func (s limitedStream) isUnder(limit *pacer) bool { return limit.get() > 0 && !s.x.isNear(s.conn) }

func (s limitedStream) Read(p []byte) (int, error) {
	if !s.isUnder(s.x.down) {
		return s.stream.Read(p)
	}
	n, err := s.stream.Read(p[:min(len(p), paceSize)])
	s.x.down.pass(n, s.done, func() {})
	return n, err
}

func (s limitedStream) Write(p []byte) (written int, _ error) {
	for len(p) > 0 && s.isUnder(s.x.up) {
		piece := p[:min(len(p), paceSize)]
		s.x.up.pass(len(piece), s.done, func() {})
		n, err := s.stream.Write(piece)
		written, p = written+n, p[n:]
		if err != nil || len(p) == 0 {
			return written, err
		}
	}
	n, err := s.stream.Write(p)
	return written + n, err
}

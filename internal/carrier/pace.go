package carrier

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"golang.org/x/time/rate"
)

const (
	// limitersMax is the number of per-peer limiters above which idle ones are dropped.
	limitersMax = 2 * ReservationsMax
	// reservationWeight multiplies the relay service's tags. No other tag weighs as much, so the
	// connection manager trims other peers first.
	reservationWeight = 100
)

// pacedHost is the host as the relay service sees it: its streams are rate-limited, and its tags weigh more.
type pacedHost struct {
	host.Host
	pacer *pacer
	done  <-chan struct{} // ends all waiting
}

func (h pacedHost) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) { handle(pacedStream{s, h.pacer, h.done}) })
}

func (h pacedHost) NewStream(ctx context.Context, to peer.ID, ids ...protocol.ID) (network.Stream, error) {
	s, err := h.Host.NewStream(ctx, to, ids...)
	if err != nil {
		return nil, err
	}
	return pacedStream{s, h.pacer, h.done}, nil
}

func (h pacedHost) ConnManager() connmgr.ConnManager { return weighted{h.Host.ConnManager()} }

type weighted struct{ connmgr.ConnManager }

func (w weighted) TagPeer(p peer.ID, tag string, value int) {
	w.ConnManager.TagPeer(p, tag, reservationWeight*value)
}

// pacer holds the limiter of all peers together, and one for each.
type pacer struct {
	all    *rate.Limiter
	charge func(size int, done <-chan struct{}) // may be nil

	mu                sync.Mutex
	allRate, peerRate int64 // bytes per second; negative is unlimited
	each              map[peer.ID]*rate.Limiter
}

func newPacer(charge func(int, <-chan struct{})) *pacer {
	return &pacer{all: rate.NewLimiter(rate.Inf, chunk), charge: charge, each: make(map[peer.ID]*rate.Limiter)}
}

func (p *pacer) setRates(all, each int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.allRate, p.peerRate = all, each
	setRate(p.all, all)
	for _, l := range p.each {
		setRate(l, each)
	}
}

func (p *pacer) rates() (all, each int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.allRate, p.peerRate
}

func (p *pacer) of(id peer.ID) *rate.Limiter {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.each[id]; l != nil {
		return l
	}
	if len(p.each) >= limitersMax {
		// A full bucket is the same as a new one.
		maps.DeleteFunc(p.each, func(_ peer.ID, l *rate.Limiter) bool {
			return l.Limit() == rate.Inf || l.Tokens() >= float64(l.Burst())
		})
	}
	l := rate.NewLimiter(rate.Inf, chunk)
	setRate(l, p.peerRate)
	p.each[id] = l
	return l
}

// setRate allows bursts of a tenth of a second: at least a chunk, at most 1 MiB.
func setRate(l *rate.Limiter, bytesPerSec int64) {
	if bytesPerSec < 0 {
		l.SetLimit(rate.Inf)
		return
	}
	l.SetLimit(rate.Limit(bytesPerSec))
	l.SetBurst(int(max(chunk, min(bytesPerSec/10, 1<<20))))
}

// pacedStream counts both directions against its peer's limit, and writes against the shared ones.
// The relay service writes a chunk at most.
type pacedStream struct {
	network.Stream
	pacer *pacer
	done  <-chan struct{}
}

func (s pacedStream) Read(b []byte) (int, error) {
	n, err := s.Stream.Read(b[:min(len(b), chunk)])
	s.await(s.pacer.of(s.Conn().RemotePeer()), n)
	return n, err
}

func (s pacedStream) Write(b []byte) (int, error) {
	s.await(s.pacer.of(s.Conn().RemotePeer()), len(b))
	s.await(s.pacer.all, len(b))
	if s.pacer.charge != nil {
		s.pacer.charge(len(b), s.done)
	}
	return s.Stream.Write(b)
}

func (s pacedStream) await(l *rate.Limiter, size int) {
	if delay := l.ReserveN(time.Now(), min(size, chunk)).Delay(); delay > 0 {
		select {
		case <-time.After(delay):
		case <-s.done:
		}
	}
}

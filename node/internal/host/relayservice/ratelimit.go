package relayservice

import (
	"maps"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"golang.org/x/time/rate"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

const (
	// limitersMax is the number of per-peer limiters above which idle ones are dropped.
	limitersMax = 2 * ReservationsMax
	// reservationWeight multiplies the relay service's tags. No other tag weighs as much, so the
	// connection manager trims other peers first.
	reservationWeight = 100
)

// serviceHost is the host as the relay service sees it: requests pass Service.receive first, and its tags weigh more.
type serviceHost struct {
	host.Host
	service *Service
	done    <-chan struct{} // ends all waiting
}

func (h serviceHost) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) { h.service.receive(s, handle, h.done) })
}

func (h serviceHost) ConnManager() connmgr.ConnManager { return weighted{h.Host.ConnManager()} }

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

// pass blocks until the limits of two peers and the shared ones let size bytes through, or done is closed.
// The relay service forwards a chunk at most.
func (p *pacer) pass(a, b peer.ID, size int, done <-chan struct{}) {
	for _, l := range []*rate.Limiter{p.of(a), p.of(b), p.all} {
		if delay := l.ReserveN(time.Now(), min(size, chunk)).Delay(); delay > 0 {
			backoff.SleepUnless(done, delay)
		}
	}
	if p.charge != nil {
		p.charge(size, done)
	}
}

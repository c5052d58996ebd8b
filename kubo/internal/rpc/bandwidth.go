package rpc

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// rateSpanMin is the shortest time over which a rate is measured.
const rateSpanMin = time.Second

// bandwidth counts the bytes of the blocks that were exchanged with peers. Rates are in bytes/s.
type bandwidth struct {
	TotalIn, TotalOut int64
	RateIn, RateOut   float64
}

// rateMeter derives rates from the totals at two calls, so that nothing runs while no client asks.
type rateMeter struct {
	mu   sync.Mutex // guards the following fields
	last bandwidth
	at   time.Time
}

func (m *rateMeter) measure(in, out int64) bandwidth {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	b := bandwidth{in, out, m.last.RateIn, m.last.RateOut}
	if span := now.Sub(m.at); span >= rateSpanMin {
		b.RateIn, b.RateOut = float64(in-m.last.TotalIn)/span.Seconds(), float64(out-m.last.TotalOut)/span.Seconds()
		m.last, m.at = b, now
	}
	return b
}

func (s *server) statsBandwidth(ctx context.Context, c *call) error {
	interval, err := time.ParseDuration(c.text("interval", "1s"))
	if err != nil || interval < time.Millisecond {
		return fmt.Errorf("read the interval %.40q: it must be a duration such as 1s", c.text("interval", ""))
	}
	for {
		var in, out int64
		if x := s.node.Stats().Exchange; x != nil {
			in, out = x.BytesIn+x.Swarm.BytesIn, x.BytesOut+x.Swarm.BytesOut
		}
		if err := c.emitNow(s.rates.measure(in, out)); err != nil || !c.bool("poll", false) {
			return err
		}
		if !backoff.Sleep(ctx, interval) {
			return nil
		}
	}
}

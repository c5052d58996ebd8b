package source_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
)

func newSource() source.Source {
	return source.Make(source.Policy{IdleTimeoutMin: time.Second, IdleTrips: 4, BackoffMin: time.Second, BackoffMax: 4 * time.Second}, new(flow.Appetite))
}

func TestBackoff(t *testing.T) {
	s, now, rng := newSource(), time.Unix(1e9, 0), rand.New(rand.NewPCG(1, 2))
	stall := func(backoff time.Duration, after source.State) {
		t.Helper()
		s.BecomeStalled(now, rng)
		if got := s.RetryAt().Sub(now); !s.IsStalled() || (got-backoff).Abs() > backoff/4 {
			t.Errorf("state %d for %v, want Stalled for about %v", s.State(), got, backoff)
		}
		if s.Check() == nil {
			t.Error("Check accepts a backoff without a timer")
		}
		if s.BecomeActive(now); s.State() != after || !s.OnProbation() {
			t.Errorf("state %d after the backoff, want %d on probation", s.State(), after)
		}
	}
	for _, seconds := range []time.Duration{1, 2, 4, 4} {
		stall(seconds*time.Second, source.New)
	}
	s.Delivered(now, 1000)
	s.Progress(now)
	stall(time.Second, source.Proven)
}

func TestAskExpires(t *testing.T) {
	const tick = 50 * time.Millisecond
	for _, c := range []struct {
		name          string
		coming, alive bool
		want          time.Duration
	}{
		{"cancelling, silent", false, false, 250 * time.Millisecond},
		{"cancelling, alive", false, true, 2 * time.Second},
		{"coming, but only keepalives arrive", true, true, time.Second},
	} {
		s, start := newSource(), time.Unix(1e9, 0)
		a := source.Ask{Since: start}
		a.BecomeCancelling(start, &s)
		if c.coming {
			a.BecomeComing(start, &s)
		}
		var got time.Duration
		for ; got < time.Minute && !a.Expired(start.Add(got), &s); got += tick {
			if c.alive {
				s.Heard(start.Add(got))
			}
		}
		if got != c.want {
			t.Errorf("%s: expired after %v, want %v", c.name, got, c.want)
		}
	}
}

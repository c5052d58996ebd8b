package reach

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/netns/link"
)

// stallStep is the bytes that count as progress: more than the handshakes of a reconnection.
const stallStep = 100_000

// sample is a host's counters at a time.
type sample struct {
	at time.Time
	link.Traffic
}

// recording is the samples of a host's line, one each lookTime.
type recording struct {
	host *netns.Host

	mu      sync.Mutex // guards samples
	samples []sample
}

// record samples a host until ctx ends.
func record(ctx context.Context, h *netns.Host) *recording {
	r := &recording{host: h}
	go func() {
		for wait(ctx, lookTime) == nil {
			r.take()
		}
	}()
	return r
}

func (r *recording) take() {
	t := r.host.Traffic()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.samples = append(r.samples, sample{time.Now(), t})
}

// since returns the samples from the last one before a time until now. There is at least one.
func (r *recording) since(t time.Time) []sample {
	r.take()
	r.mu.Lock()
	defer r.mu.Unlock()
	i, _ := slices.BinarySearchFunc(r.samples, t, func(s sample, t time.Time) int { return s.at.Compare(t) })
	return slices.Clone(r.samples[max(0, i-1):])
}

// longestStall is the longest wait for the next stallStep bytes, or for the last sample.
func longestStall(samples []sample) (longest time.Duration) {
	mark := samples[0]
	for _, s := range samples {
		longest = max(longest, s.at.Sub(mark.at))
		if s.BytesIn >= mark.BytesIn+stallStep {
			mark = s
		}
	}
	return longest
}

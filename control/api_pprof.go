package control

import (
	"bytes"
	"context"
	"fmt"
	"net/url"
	"runtime"
	"runtime/pprof"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// Pprof holds profiles of the daemon's process, in the format that go tool pprof reads.
type Pprof struct {
	CPU       []byte `json:"cpu,omitempty"`
	Heap      []byte `json:"heap"`
	Goroutine []byte `json:"goroutine"`
}

// Pprof samples the daemon's CPU for the given time, unless that is 0, and then profiles its heap and goroutines.
func (c *Client) Pprof(ctx context.Context, cpu time.Duration) (Pprof, error) {
	return post[Pprof](ctx, c, "pprof", url.Values{"cpu": {cpu.String()}})
}

func (s *server) pprof(ctx context.Context, r *request) (any, error) {
	span := r.duration("cpu")
	if r.err != nil {
		return nil, r.err
	}

	var cpu, heap, goroutine bytes.Buffer
	if span > 0 {
		if err := sampleCPU(ctx, &cpu, span); err != nil {
			return nil, err
		}
	}

	runtime.GC() // the heap's profile is that of the last collection
	if err := pprof.WriteHeapProfile(&heap); err != nil {
		return nil, fmt.Errorf("profile the heap: %w", err)
	}
	if err := pprof.Lookup("goroutine").WriteTo(&goroutine, 0); err != nil {
		return nil, fmt.Errorf("profile the goroutines: %w", err)
	}
	return Pprof{CPU: cpu.Bytes(), Heap: heap.Bytes(), Goroutine: goroutine.Bytes()}, nil
}

// sampleCPU writes a CPU profile. A process can take only one at a time, so it ends as soon as the client leaves.
func sampleCPU(ctx context.Context, w *bytes.Buffer, span time.Duration) error {
	if err := pprof.StartCPUProfile(w); err != nil {
		return &Error{Code: CodeGeneral, Message: "profile the daemon's CPU: another profile is running", Retryable: true,
			Hint: "wait until it ends, or take only the heap and goroutines with --cpu 0", cause: err}
	}
	defer pprof.StopCPUProfile()

	backoff.Sleep(ctx, span)
	return ctx.Err()
}

package env

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/beat"
)

const (
	// A process is idle once it has allocated less than busyBytes in each of idleChecks periods.
	checkPeriod = 2 * time.Second
	idleChecks  = 5
	busyBytes   = 2 << 20
	// An idle process keeps garbage up to idleGarbageMin bytes, or a part of its live heap.
	idleGarbageMin  = 4 << 20
	idleGarbagePart = 8
	// burstBytes bounds the garbage of sudden work until the next check. A lower memory limit would shrink the buffers.
	burstBytes = 384 << 20
)

// CollectSparingly suits the garbage collector to a process that mostly waits, until stop is called. When work ends, its
// memory is returned. The runtime's collection every two minutes is then suspended, since scanning the index of a large
// folder costs as much as all other idle work. GOGC takes precedence.
func CollectSparingly() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	if os.Getenv("GOGC") == "" {
		running.Go(func() { collectSparingly(ctx) })
	}
	return func() { cancel(); running.Wait() }
}

func collectSparingly(ctx context.Context) {
	limit := debug.SetMemoryLimit(-1)
	s := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}}
	read := func() (allocated, live uint64) {
		metrics.Read(s)
		return s[0].Value.Uint64(), s[1].Value.Uint64()
	}

	for awaitIdle(ctx, read) {
		debug.FreeOSMemory()
		backoff.Sleep(ctx, checkPeriod) // pace sets GOGC just after each collection

		// Turn the collector off. The memory limit still starts it if sudden work comes between two checks.
		before, live := read()
		debug.SetMemoryLimit(min(limit, 2*int64(live)+burstBytes))
		percent := debug.SetGCPercent(-1)

		// Turn it on again once enough garbage has built up.
		for beat.Wait(ctx, checkPeriod) {
			if now, _ := read(); now-before >= max(idleGarbageMin, live/idleGarbagePart) {
				break
			}
		}
		debug.SetGCPercent(percent)
		debug.SetMemoryLimit(limit)
	}
}

// awaitIdle reports whether the process becomes idle before ctx ends.
func awaitIdle(ctx context.Context, read func() (allocated, live uint64)) bool {
	for calm := 0; calm < idleChecks; {
		before, _ := read()
		if !beat.Wait(ctx, checkPeriod) {
			return false
		}
		calm++
		if now, _ := read(); now-before >= busyBytes {
			calm = 0
		}
	}
	return true
}

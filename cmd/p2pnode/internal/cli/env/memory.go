package env

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

const (
	// heapShare is the part of a cgroup's memory that Go may use. The rest is for the program's code, mapped tables,
	// socket buffers, and a command that runs next to the daemon.
	heapShare = 0.6
	// Values of GOGC. While files stream, the heap is mostly blocks and memtables, which cost a collection nothing to
	// scan, so it need not double between two.
	gcPercentDefault   = 100
	gcPercentStreaming = 25
	// A stream that reuses its buffers leaves less garbage than frugalRate, in bytes/s. Its collections are rare even
	// with gcPercentFrugal.
	frugalRate      = 32 << 20
	gcPercentFrugal = 5
	// streamingObjectMin is the mean size in bytes from which allocations are taken for blocks.
	streamingObjectMin = 1 << 10
	// releasedHeapMin is the live heap in bytes that an idle daemon stays below.
	releasedHeapMin = 40 << 20
	// idleTime is longer than the pauses between the collections of a busy process.
	idleTime = 5 * time.Second
	// streamingHeapMin is the live heap in bytes below which there is little to save.
	streamingHeapMin = 24 << 20
	// A heap may double until it has doubledMax bytes. A larger one, as for a million files, grows by half.
	doubledMax = 192 << 20
)

// LimitMemory configures the process's garbage collector. Its limit, which buffers follow, derives from the cgroup's.
// GOMEMLIMIT and GOGC take precedence.
func LimitMemory() {
	_, _ = memlimit.Set(memlimit.WithRatio(heapShare)) // without a readable cgroup there is no limit
	if os.Getenv("GOGC") == "" {
		pace(heapStats{}, nil)
	}
}

// heapStats describes the heap after a collection.
type heapStats struct {
	bytes, objects  uint64 // allocated so far
	live, scannable uint64 // bytes
	peak            uint64 // the largest live heap since files began to stream

	at     time.Time
	frugal bool // see frugalRate
}

// pace sets GOGC, now and after every collection. When collections of a large heap pause, the work has probably ended,
// and release returns its memory at once. The runtime would take minutes.
func pace(before heapStats, release *time.Timer) {
	s := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/allocs:objects"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"}}
	metrics.Read(s)
	now := heapStats{at: time.Now()}
	now.bytes, now.objects = s[0].Value.Uint64(), s[1].Value.Uint64()
	now.live, now.scannable = s[2].Value.Uint64(), s[3].Value.Uint64()
	now.frugal = isFrugal(before, now)
	now.peak = streamingPeak(before, now)
	debug.SetGCPercent(gcPercent(now))

	// Each collection postpones a pending release, so that it happens only after the last one.
	due := release != nil && release.Stop()
	if due || leavesGarbage(before, now) {
		release = time.AfterFunc(idleTime, debug.FreeOSMemory)
	}

	// The new object is garbage at once, so its cleanup runs after the next collection.
	runtime.AddCleanup(new(heapStats), func(release *time.Timer) { pace(now, release) }, release)
}

// leavesGarbage reports whether a large heap is busy, or has shrunk by a third, as when idle documents leave memory.
func leavesGarbage(before, now heapStats) bool {
	busy := now.live > releasedHeapMin && now.bytes-before.bytes > now.live/2
	shrunk := before.live > releasedHeapMin && now.live < before.live/3*2
	return busy || shrunk
}

// isFrugal reports whether little garbage was made between two collections.
func isFrugal(before, now heapStats) bool {
	grown := float64(now.live) - float64(before.live)
	garbage := float64(now.bytes-before.bytes) - max(grown, 0)
	return garbage < frugalRate*now.at.Sub(before.at).Seconds()
}

// streamingPeak returns zero unless files stream. A stream that has all its buffers allocates only small objects.
func streamingPeak(before, now heapStats) uint64 {
	allocatesBlocks := now.bytes-before.bytes >= streamingObjectMin*(now.objects-before.objects)
	streams := allocatesBlocks || (before.peak > 0 && now.frugal && 2*now.live <= doubledMax)
	if now.live < streamingHeapMin || !streams {
		return 0
	}
	return max(before.peak, now.live)
}

// gcPercent holds the heap's goal steady while a stream's queues fill and drain, which trades some memory for far
// fewer collections and page faults. No collection scans more bytes than were allocated since the last one.
func gcPercent(now heapStats) int {
	if now.peak == 0 && 2*now.live > doubledMax {
		goal := max(doubledMax, now.live+now.live/2)
		return int(100 * (goal - now.live) / now.live)
	}
	if now.peak == 0 {
		return gcPercentDefault
	}

	percent := uint64(gcPercentStreaming)
	if now.frugal {
		percent = gcPercentFrugal
	}
	headroom := max(now.peak*(100+percent)/100-now.live, now.scannable)
	return int(min(100*headroom/now.live, gcPercentDefault))
}

package runner

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/testground/internal/det"
)

// A run spends memory to save time while it is small, and time to save memory once it nears thriftMB. Go's own memory
// limit has no floor like gcPercentMin, so a network that needs more would collect without a pause.
const (
	gcPercentMax = 150
	gcPercentMin = 20
	thriftMB     = 3500
	gcPeriod     = 200 * time.Millisecond // real time between adjustments

	gcPercentMachines = 75 // of -floor machine
)

// tuneMemory sets up the process's heap and collector for the job, until ctx ends. The user's GOGC has precedence.
func (j Job) tuneMemory(ctx context.Context) {
	if !det.Exact && !j.procs && Versions()[raceVersion] == "" {
		useHugePages(min(j.EstimateMB(), AvailableMB()))
	}
	switch {
	case os.Getenv("GOGC") != "":
	case j.onMachines():
		debug.SetGCPercent(gcPercentMachines)
	case !det.Exact: // det.Seed has a setting that does not depend on the real clock
		go paceCollector(ctx)
	}
}

// paceCollector keeps GOGC at gcPercent. Stacks come and go with bursts of lookups, and cannot use the gaps in the
// heap, so their peak stays reserved.
func paceCollector(ctx context.Context) {
	current, stacksMB := 0, 0.0
	for tick := time.Tick(gcPeriod); ; {
		stacksMB = max(stacksMB, metricMB("/memory/classes/heap/stacks:bytes"))
		scannedMB := metricMB("/gc/heap/live:bytes") + metricMB("/gc/scan/stack:bytes")
		if next := gcPercent(scannedMB, stacksMB); next != current {
			debug.SetGCPercent(next)
			current = next
		}
		if !notify.Wait(ctx, tick) {
			return
		}
	}
}

// gcPercent returns the GOGC at which garbage fills the rest of thriftMB.
func gcPercent(liveMB, stacksMB float64) int {
	percent := 100 * (thriftMB - stacksMB - liveMB) / max(liveMB, 1)
	return min(max(int(percent), gcPercentMin), gcPercentMax)
}

// metricMB reads one of the runtime's counts of bytes.
func metricMB(name string) float64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return float64(sample[0].Value.Uint64()) / megabyte
}

package env

import (
	"testing"
	"time"
)

func TestOnlyStreamingIsCollectedEarly(t *testing.T) {
	for now, want := range map[heapStats]int{
		{bytes: 1e7, objects: 1e3, live: 5e7, scannable: 3e6}: gcPercentStreaming,
		{bytes: 1e7, objects: 1e5, live: 5e7, scannable: 3e6}: gcPercentDefault,
		{bytes: 1e7, objects: 1e3, live: 5e7, scannable: 6e7}: gcPercentDefault,
		{bytes: 1e7, objects: 1e3, live: 4e7, scannable: 3e6}: 56, // the same goal as at the peak
		{}: gcPercentDefault,
	} {
		now.peak = streamingPeak(heapStats{peak: 5e7}, now)
		if got := gcPercent(now); got != want {
			t.Errorf("%+v: GOGC is %d, want %d", now, got, want)
		}
	}
}

func TestLargeHeapsGrowByHalf(t *testing.T) {
	for liveMiB, want := range map[uint64]int{96: 100, 120: 60, 180: 50, 1000: 50} {
		if got := gcPercent(heapStats{live: liveMiB << 20}); got != want {
			t.Errorf("with %d MiB live, GOGC is %d, want %d", liveMiB, got, want)
		}
	}
}

func TestAShrunkHeapIsReleased(t *testing.T) {
	before := heapStats{live: 100 << 20}
	for liveMiB, want := range map[uint64]bool{100: false, 80: false, 30: true} {
		if got := leavesGarbage(before, heapStats{live: liveMiB << 20}); got != want {
			t.Errorf("from 100 to %d MiB without allocations: released is %t, want %t", liveMiB, got, want)
		}
	}
}

func TestAStreamThatReusesItsBuffersKeepsASmallHeap(t *testing.T) {
	before := heapStats{live: 5e7, peak: 5e7, at: time.Now()}
	for took, want := range map[time.Duration]int{time.Second: gcPercentFrugal, 50 * time.Millisecond: gcPercentDefault} {
		now := heapStats{bytes: 1e7, objects: 1e5, live: 5e7, scannable: 2e6, at: before.at.Add(took)}
		now.frugal = isFrugal(before, now)
		now.peak = streamingPeak(before, now)
		if got := gcPercent(now); got != want {
			t.Errorf("after 10 MB of small objects in %v, GOGC is %d, want %d", took, got, want)
		}
	}
}

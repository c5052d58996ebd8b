package doctor

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/node/internal/store/download"

	"github.com/p2pnode/p2pnode/blockstore/disk"
)

// fakeDisk keeps 50 MB of the disk or the limit in reserve.
type fakeDisk struct {
	Disk
	stats disk.Stats
}

func (f fakeDisk) Stats() disk.Stats { return f.stats }
func (f fakeDisk) Writable() error   { return nil }

func (f fakeDisk) Shortage(need int64) int64 {
	left := f.stats.FreeBytes
	if f.stats.SizeMax > 0 {
		left = min(left, f.stats.SizeMax-f.stats.TakenBytes)
	}
	return max(0, need+50e6-left)
}

type fakeCollector struct {
	Collector
	refusal   error
	evictable int64
	slow      bool
	downloads int // of 30 MB each
}

func (f fakeCollector) Writable() error { return f.refusal }

func (f fakeCollector) Evictable(context.Context) (int64, error) {
	if f.slow {
		return 0, context.DeadlineExceeded
	}
	return f.evictable, nil
}

func (f fakeCollector) StoredBelow(context.Context, cid.Cid) (int64, error) { return 30e6, nil }

func (f fakeCollector) List(context.Context) ([]download.Download, error) {
	return make([]download.Download, f.downloads), nil
}

func TestCheckDisk(t *testing.T) {
	const gb = 1e9
	for name, c := range map[string]struct {
		free, taken, limit int64
		collector          fakeCollector
		state              State
		found, do          string
	}{
		"plenty":                {100 * gb, gb, 0, fakeCollector{}, OK, "100.0 GB free", ""},
		"below the limit":       {100 * gb, 0.2 * gb, gb, fakeCollector{}, OK, "200 MB used of a storage_max of 1.0 GB", ""},
		"cache at the limit":    {100 * gb, 0.95 * gb, gb, fakeCollector{evictable: 0.5 * gb}, OK, "storage_max", ""},
		"pins near the limit":   {100 * gb, 0.9 * gb, gb, fakeCollector{}, Warning, "nearly reached", "storage_max"},
		"pins at the limit":     {100 * gb, 0.95 * gb, gb, fakeCollector{}, Problem, "limit is reached", "storage_max"},
		"unfinished downloads":  {100 * gb, 0.95 * gb, gb, fakeCollector{downloads: 2}, Problem, "about 60 MB in 2 unfinished downloads", "downloads rm"},
		"limit was lowered":     {100 * gb, 5 * gb, gb, fakeCollector{}, Problem, "limit is reached", "storage_max"},
		"too many to measure":   {100 * gb, 0.95 * gb, gb, fakeCollector{slow: true}, Warning, "nearly reached", "storage_max"},
		"too many, and refused": {100 * gb, 0.95 * gb, gb, fakeCollector{slow: true, refusal: disk.ErrFull}, Problem, "limit is reached", "storage_max"},
		"a large add failed":    {100 * gb, 0.95 * gb, gb, fakeCollector{evictable: 0.9 * gb, refusal: disk.ErrFull}, OK, "storage_max", ""},
		"low disk":              {gb, gb, 0, fakeCollector{}, Warning, "only 1.0 GB free", "free some space"},
		"cache fills the disk":  {50e6, gb, 0, fakeCollector{evictable: gb}, Warning, "only 50 MB free", "p2pnode gc"},
		"pins fill the disk":    {50e6, gb, 0, fakeCollector{}, Problem, "disk is full", "pin rm"},
		"disk before the limit": {50e6, gb, 10 * gb, fakeCollector{}, Problem, "disk is full", "pin rm"},
		"quota":                 {100 * gb, gb, 0, fakeCollector{refusal: disk.ErrFull}, Problem, "quota", "pin rm"},
		"failed write":          {100 * gb, gb, 0, fakeCollector{refusal: disk.ErrBroken}, Problem, "not writable", "restart"},
	} {
		d := Doctor{Disk: fakeDisk{stats: disk.Stats{FreeBytes: c.free, TakenBytes: c.taken, SizeMax: c.limit}}, Collector: c.collector, Downloads: c.collector}
		if f := d.checkDisk(t.Context()); f.State != c.state || !strings.Contains(f.Found, c.found) || !strings.Contains(f.Do, c.do) {
			t.Errorf("%s: got %+v, want %s with %q and %q", name, f, c.state, c.found, c.do)
		}
	}
}

// The doctor has none of the other parts here, so any further check would panic, as it would hang on a real disk.
func TestAStallIsTheOnlyFinding(t *testing.T) {
	d := Doctor{Stalled: func() error { return disk.ErrStalled }}
	got := slices.Collect(d.Node(t.Context()))
	if len(got) != 1 || got[0].Name != "disk" || got[0].State != Problem || !strings.Contains(got[0].Found, disk.ErrStalled.Error()) {
		t.Errorf("got %+v, want one problem of the disk", got)
	}
}

package p2phost

import "testing"

func TestWatermarks(t *testing.T) {
	for given, want := range map[Watermarks]Watermarks{
		{}: {32, 96}, {High: 900}: {300, 900}, {Low: 600}: {600, 1800}, {Low: 10}: {10, 96}, {High: 2}: {1, 2}, {20, 40}: {20, 40},
	} {
		if got, err := watermarks(Options{Watermarks: given}); err != nil || got != want {
			t.Errorf("%v gives %v, %v; want %v", given, got, err, want)
		}
	}
	for _, given := range []Watermarks{{50, 40}, {Low: -1}, {High: -1}} {
		if _, err := watermarks(Options{Watermarks: given}); err == nil {
			t.Errorf("%v is taken", given)
		}
	}
}

func TestLimitsFollowWatermarksAndDescriptors(t *testing.T) {
	few := limitsFor(0, 384).ToPartialLimitConfig().System
	if few.FD != 384 || few.ConnsInbound != nodeConns {
		t.Errorf("384 descriptors: %+v", few)
	}
	many := limitsFor(5000-connsHigh, 20_000).ToPartialLimitConfig().System
	if many.ConnsInbound <= 5000 || many.ConnsOutbound <= 5000 {
		t.Errorf("a high watermark of 5,000: %+v", many)
	}
}

package scenario_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
)

// A few trials each, so the bounds are wider than the goals of the campaign "internet". Waiting for one dead server exceeds them.
func TestInternet(t *testing.T) {
	testbed.Nightly(t)
	for use, medians := range map[string]map[string]float64{
		"ticket":   {"first_byte_s": 10},
		"provider": {"first_byte_s": 10},
		"lookups":  {"ten_copies_s": 4, "resolve_name_s": 5, "find_peer_s": 4},
	} {
		t.Run(use, func(t *testing.T) {
			r, err := play(t, "internet", 5, map[string]string{"use": use, "age": "20m", "failed_punches": "0"})
			if err != nil {
				t.Fatal(err)
			}
			for series, most := range medians {
				if got := r.Measure.Summarize(series); got.Count != 5 || got.P50 > most {
					t.Errorf("%s: %+v, want 5 with a median of at most %v", series, got, most)
				}
			}
		})
	}
}

func TestProvidersThatHaveJustLeftHideNoLiveOne(t *testing.T) {
	testbed.Long(t)
	r, err := play(t, "internet", 2, map[string]string{"use": "provider", "age": "20m", "owners": "1", "former_addrs": "1", "failed_punches": "0"})
	if got := r.Measure.Summarize("arrived_share").Min; err != nil || got < 1 {
		t.Errorf("a share of %v arrives: %v", got, err)
	}
}

func TestInternetRefusesBadSettings(t *testing.T) {
	for name, value := range map[string]string{"use": "none", "servers": "3", "dead": "2", "half_life": "1ms", "owners": "0", "udp": "some", "client": "kad-dht"} {
		if _, err := play(t, "internet", 2, map[string]string{name: value}); err == nil {
			t.Errorf("%s=%s is accepted", name, value)
		}
	}
}

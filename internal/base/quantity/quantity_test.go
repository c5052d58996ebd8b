package quantity

import (
	"errors"
	"strings"
	"testing"
)

func TestSize(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "010": 10, "9007199254740993": 1<<53 + 1, "50GB": 50e9, "50g": 50e9, " 2 GiB\r": 2 << 30, "4.35GB": 4.35e9,
		"1,5GB": 1.5e9, "1,50 GB": 1.5e9, "0,500GB": 5e8, "1234,567MB": 1234567e3, "1.500GB": 1.5e9, ",5GB": 5e8, "1,5\u00a0GB": 1.5e9,
		"1,000,000,000": 1e9, "1.000.000.000": 1e9, "1 000 MB": 1e9, "1\u202f000,5MB": 1000.5e6, "1'000MB": 1e9, "1_000MB": 1e9,
		"1,000.5MB": 1000.5e6, "1.000,5MB": 1000.5e6,
	} {
		if got, err := Size(text); err != nil || got != want {
			t.Errorf("Size(%q) = %d, %v; want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "GB", "-1", "-1GB", "1,5", "0.1", "0.0001kB", "1,5,0GB", "1,50,000MB", "1 5GB", "1.5.0GB", "1,GB", "10%", "1e30", "9999EB", "NaN", "5Gbit"} {
		if got, err := Size(text); err == nil {
			t.Errorf("Size(%q) = %d, want an error", text, got)
		}
	}
	if _, err := Size("1,500GB"); !errors.Is(err, ErrAmbiguous) || !strings.HasSuffix(err.Error(), "write 1500 or 1.5") {
		t.Errorf("1,500GB: %v", err)
	}
}

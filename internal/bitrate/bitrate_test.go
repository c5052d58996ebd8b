package bitrate

import "testing"

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"0": "0kbit", "500kbit": "500kbit", "2mbit/s": "2mbit", "1.5Gbit": "1.5gbit", "2.5MB": "20mbit", "1MiB": "8.389mbit",
	} {
		if got, err := Parse(text); err != nil || got.String() != want {
			t.Errorf("Parse(%q) = %v, %v; want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"", "2mb", "2Mb", "2000", "-1mbit", "mbit", "NaNmbit", "1e30kbit"} {
		if got, err := Parse(text); err == nil {
			t.Errorf("Parse(%q) = %v, want an error", text, got)
		}
	}
}

func TestParseBits(t *testing.T) {
	for text, want := range map[string]int{"300": 300, "20mbit": 20e6, "-1": -1, "NaN": -1, "2m": -1} {
		if got, err := ParseBits(text); (err != nil) != (want < 0) || got != max(want, 0) {
			t.Errorf("ParseBits(%q) = %d, %v; want %d", text, got, err, want)
		}
	}
}

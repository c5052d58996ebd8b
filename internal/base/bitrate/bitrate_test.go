package bitrate

import "testing"

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"0": "0kbit", "500kbit": "500kbit", "2mbit/s": "2mbit", "1.5Gbit": "1.5gbit", "2.5MB": "20mbit", "1MiB": "8.389mbit",
		"10Mbps": "10mbit", "10 mbps": "10mbit", "600 Kbps": "600kbit", "1Gbps": "1gbit", "10 Mb/s": "10mbit", "2 MBit/s": "2mbit", "2Mbits": "2mbit",
		"1MBps": "8mbit", "1 MB/s": "8mbit", "500KB": "4mbit", "1 MByte/s": "8mbit", "1,5mbit": "1.5mbit", "1,5 MB": "12mbit", "1 000 kbit": "1mbit", "0Mbps": "0kbit",
	} {
		if got, err := Parse(text); err != nil || got.String() != want {
			t.Errorf("Parse(%q) = %v, %v; want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"", "2mb", "2Mb", "2000", "-1mbit", "mbit", "NaNmbit", "1e30kbit", "2mb/s", "2MBPS", "1,500kbit", "0.1bit", "2M"} {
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

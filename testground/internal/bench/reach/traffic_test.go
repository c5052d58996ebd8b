package reach

import (
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/netns/link"
)

// Neither handshakes nor a burst from old buffers hide a stall.
func TestLongestStall(t *testing.T) {
	for _, tt := range []struct {
		name string
		kB   []int64 // received by each second
		want time.Duration
	}{
		{"steady", []int64{0, 100, 200, 300}, time.Second},
		{"handshakes", []int64{0, 10, 20, 30, 130, 230}, 4 * time.Second},
		{"burst", []int64{0, 150, 150, 150, 250}, 3 * time.Second},
		{"never", []int64{0, 0, 0}, 2 * time.Second},
	} {
		var samples []sample
		for i, kB := range tt.kB {
			samples = append(samples, sample{time.Unix(int64(i), 0), link.Traffic{BytesIn: kB * 1000}})
		}
		if got := longestStall(samples); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}

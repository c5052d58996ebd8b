package fabric

import (
	"net/netip"
	"testing"
	"time"
)

// TestFlightAfterReordering: once all frames are delivered, none is in flight, in whatever order they came.
func TestFlightAfterReordering(t *testing.T) {
	f := New(Options{})
	defer f.Close()
	from := &Transport{nic: f.NIC(netip.MustParseAddr("20.1.0.1"), Line{})}
	to := &Transport{nic: f.NIC(netip.MustParseAddr("20.2.0.1"), Line{})}
	c, _ := f.newConn(from, to, nil, nil)

	sizes := []int{1000, 200, 30}
	for _, size := range sizes {
		c.flight += size
	}
	for _, seq := range []uint64{2, 1, 0} {
		c.deliver(segment{seq: seq, size: sizes[seq]}, time.Now())
	}
	if c.flight != 0 {
		t.Errorf("%d bytes are still in flight", c.flight)
	}
}

package doctor

import "testing"

// One crowded CID of a few is nobody's chance, and a hundredth of many is.
func TestUnusual(t *testing.T) {
	for _, c := range []struct {
		crowded, provided int
		want              bool
	}{{0, 0, false}, {0, 1000, false}, {1, 3, true}, {1, 100, false}, {3, 100, false}, {4, 100, true}, {100, 10000, false}, {130, 10000, true}} {
		if got := unusual(c.crowded, c.provided); got != c.want {
			t.Errorf("%d of %d: got %v", c.crowded, c.provided, got)
		}
	}
}

// TestRouterKind: a router is known by the ports from which two peers see one socket.
func TestRouterKind(t *testing.T) {
	at := func(socket, by, port string) observation { return observation{socket, by, "192.0.0.141", port} }
	for _, c := range []struct {
		seen []observation
		want string
	}{
		{nil, "unknown"},
		{[]observation{at("udp 4101", "192.0.0.129", "udp 4101")}, "unknown"},
		{[]observation{at("udp 4101", "192.0.0.129", "udp 4101"), at("udp 4101", "192.0.0.129", "udp 5000")}, "unknown"},
		{[]observation{at("udp 4101", "192.0.0.129", "udp 4101"), at("tcp 4101", "192.0.0.143", "tcp 5000")}, "unknown"},
		{[]observation{at("udp 4101", "192.0.0.129", "udp 5000"), at("udp 4101", "192.0.0.143", "udp 5000")}, "keeps its port"},
		{[]observation{at("udp 4101", "192.0.0.129", "udp 4101"), at("udp 4101", "192.0.0.143", "udp 5000")}, "changes its port"},
	} {
		if got := string(kindOf(c.seen)); got != c.want {
			t.Errorf("%v: got %s, want %s", c.seen, got, c.want)
		}
	}
}

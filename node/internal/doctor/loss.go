package doctor

import (
	"fmt"
	"runtime"
	"time"

	"github.com/p2pnode/p2pnode/node/internal/host/multipath"
)

// lossFinding describes a path that has lost packets. bbrAllowed says whether the system offers BBR to this process.
func lossFinding(l multipath.Loss, bbrAllowed bool) Finding {
	found := fmt.Sprintf("the path to %s loses %.2g %% of its packets at a round trip of %s", l.Peer, 100*l.Share, l.RTT.Round(time.Millisecond))
	if l.BBR {
		return ok(found + "; blocks go over TCP with BBR, which makes up for that")
	}
	found += "; blocks go over " + count(l.Conns, "connection") + " without BBR, and may not fill it"
	switch {
	case bbrAllowed:
		return warning(found, "let the peers reach each other over TCP, as with --port-mapping, and upgrade both; or use a cable instead of Wi-Fi")
	case runtime.GOOS == "linux":
		return warning(found, `as root, run modprobe tcp_bbr and sysctl -w net.ipv4.tcp_allowed_congestion_control="reno cubic bbr", then restart the daemon`)
	}
	return warning(found, "use a cable instead of Wi-Fi at either end, or send from Linux with BBR")
}

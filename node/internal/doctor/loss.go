package doctor

import (
	"fmt"
	"runtime"
	"time"

	"github.com/p2pnode/p2pnode/node/internal/host/multipath"
)

// lossHigh is the share of lost packets that points to a fault, even if BBR keeps the transfer fast.
const lossHigh = 0.05

// lossFinding describes a path that has lost packets. bbrAllowed says whether the system offers BBR to this process.
func lossFinding(l multipath.Loss, bbrAllowed bool) Finding {
	const setLimit = "if that is this node's line, set limit_up a little below its rate; otherwise the receiver can set limit_down"

	found := fmt.Sprintf("the path to %s loses %.2g %% of its packets at a round trip of %s", l.Peer, 100*l.Share, l.RTT.Round(time.Millisecond))
	switch {
	case l.Verdict == multipath.Policed:
		found += fmt.Sprintf("; sending harder lost %.2g %% and delivered %.1f Mbit/s, which points to a policer or a shallow queue, so blocks go over one ordinary connection",
			100*l.RemedyShare, l.RemedyRate*8/1e6)
		return warning(found, setLimit)
	case l.Verdict == multipath.NoFaster:
		found += "; sending harder was no faster, which points to a policer or a bandwidth limit, so blocks go over one ordinary connection"
		if l.Share >= lossHigh {
			return warning(found, setLimit)
		}
		return ok(found)
	case l.BBR && l.Share >= lossHigh:
		return warning(found+", which is more than a sound link loses", "use a cable instead of Wi-Fi at either end")
	case l.BBR:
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

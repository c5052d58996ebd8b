package multipath

import (
	"time"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
)

// repairTrips is how many round trips without a retransmission show that TCP has repaired an outage.
const repairTrips = 2

// outage detects that a TCP connection repairs an outage. Its retransmissions then come without a queue, as on a lossy
// path, but BBR is no remedy: it would take the silence for the line's rate, and send a packet every few seconds.
type outage struct {
	silent     bool      // the last loss was a repeated timeout
	repairedAt time.Time // unless a further retransmission comes first
}

// explains reports whether an outage explains a loss that the counters have just shown. A first timeout may begin one.
func (o *outage) explains(now time.Time, stats connstats.Stats) bool {
	repairing := o.silent || now.Before(o.repairedAt)
	if repairing {
		o.repairedAt = now.Add(repairTrips * stats.RTT)
	}
	o.silent = stats.Timeouts > 1
	return repairing || stats.Timeouts > 0
}

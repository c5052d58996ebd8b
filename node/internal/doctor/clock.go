package doctor

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// clockSkewMin is the smallest clock skew that is reported.
const clockSkewMin = 5 * time.Minute

// checkClock compares the local clock with those of peers. It cannot detect a clock that is ahead.
func (d *Doctor) checkClock(context.Context) Finding {
	now := "system time is " + utc(time.Now())
	if by := d.Clocks.Behind(); by >= clockSkewMin {
		return problem(fmt.Sprintf("%s, behind most peers by %s or more: TLS handshakes can fail, and document edits get wrong timestamps", now, minutes(by)),
			"set the clock or enable time synchronisation (with systemd: timedatectl set-ntp true)")
	}
	return ok(now)
}

// checkPeerClock compares a peer's clock with the local one. It cannot detect a peer that is behind.
func (d *Doctor) checkPeerClock(p peer.ID) Finding {
	ahead, known := d.Clocks.Ahead(p)
	switch {
	case !known:
		return ok("the peer has not reported its time")
	case ahead >= clockSkewMin:
		return warning(fmt.Sprintf("the peer's clock is ahead of this machine's by %s or more", minutes(ahead)),
			"set the clock that is wrong; p2pnode doctor compares this machine's with other peers")
	}
	return ok("the peer's clock is not ahead of this machine's")
}

func minutes(d time.Duration) string { return strings.TrimSuffix(d.Round(time.Minute).String(), "0s") }

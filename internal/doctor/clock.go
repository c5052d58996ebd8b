package doctor

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// clockOff is by how much a clock must be wrong to matter to anybody.
const clockOff = 5 * time.Minute

// checkClock compares the clock here with those of peers. It does not find a clock that is ahead.
func (d *Doctor) checkClock(context.Context) Finding {
	shows := "the clock shows " + time.Now().UTC().Format("2006-01-02 15:04 UTC")
	if by := d.Clocks.Behind(); by >= clockOff {
		return Finding{State: Problem, Found: fmt.Sprintf("%s, and is behind those of most peers by %s or more", shows, strings.TrimSuffix(by.Round(time.Minute).String(), "0s")),
			Do: "set it: other software refuses connections by it, and edits of documents get wrong times"}
	}
	return Finding{State: OK, Found: shows}
}

// checkPeerClock tells of the clock of one peer. It does not find one that is behind.
func (d *Doctor) checkPeerClock(p peer.ID) Finding {
	ahead, known := d.Clocks.Ahead(p)
	switch {
	case !known:
		return Finding{State: OK, Found: "it has not said what time it has"}
	case ahead >= clockOff:
		return Finding{State: Warning, Found: fmt.Sprintf("its clock is ahead of this one by %s or more", strings.TrimSuffix(ahead.Round(time.Minute).String(), "0s")),
			Do: "p2pnode doctor says whether it is this one that is wrong; set the one that is"}
	}
	return Finding{State: OK, Found: "its clock is not ahead of this one"}
}

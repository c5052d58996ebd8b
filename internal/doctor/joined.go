package doctor

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/cause"
	"github.com/p2pnode/p2pnode/internal/p2phost"
)

const (
	// joinsMax is how many of the peers to join by are looked at when nobody is connected.
	joinsMax = 4
	// joinTime is how long they get.
	joinTime = 8 * time.Second
)

// checkPeers tells how many peers are connected, and if none is, why those are not reached by whom the node
// was told to join.
func (d *Doctor) checkPeers(ctx context.Context) Finding {
	if count := len(d.Host.Network().Peers()); count > 0 {
		return Finding{State: OK, Found: fmt.Sprintf("connected peers: %d", count)}
	}
	f := Finding{State: Problem, Found: "no peer is connected", Do: "p2pnode peers connect MULTIADDR joins a network; p2pnode config set bootstrap has each start do so"}
	ctx, cancel := context.WithTimeout(ctx, joinTime)
	defer cancel()
	joins := d.Bootstrap[:min(len(d.Bootstrap), joinsMax)]
	why := make([]cause.Cause, len(joins))
	var dials sync.WaitGroup
	for i, ai := range joins {
		dials.Go(func() {
			if err := p2phost.Dial(ctx, d.Host, ai); err != nil {
				why[i] = d.causeOf(ai.ID, err)
			}
		})
	}
	dials.Wait()
	for i, c := range why {
		if c == "" {
			return Finding{State: Warning, Found: fmt.Sprintf("no peer was connected, and %s is now", joins[i].ID), Do: "nothing; if it happens again, see that this machine's line is good"}
		}
		f.Found += fmt.Sprintf("; %s, by which it is to join, %s", joins[i].ID, c.Words())
		if c.Remedy() != "" {
			f.Do = c.Remedy()
		}
	}
	return f
}

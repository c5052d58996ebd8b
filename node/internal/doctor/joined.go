package doctor

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
)

const (
	// joinsMax is how many bootstrap peers are dialled when no peer is connected.
	joinsMax = 4
	// joinTime is how long they get.
	joinTime = 8 * time.Second
)

// checkPeers counts the connected peers. If there are none, it dials the bootstrap peers and reports why they fail.
func (d *Doctor) checkPeers(ctx context.Context) Finding {
	if n := len(d.Host.Network().Peers()); n > 0 {
		return ok(count(n, "peer") + " connected")
	}
	found, do := "no peer is connected", joinNetwork
	ctx, cancel := context.WithTimeout(ctx, joinTime)
	defer cancel()
	joins := d.Bootstrap[:min(len(d.Bootstrap), joinsMax)]
	why := make([]dialerr.Cause, len(joins))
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
			return warning(fmt.Sprintf("no peer was connected until this check redialled bootstrap peer %s", joins[i].ID),
				"run p2pnode doctor again; if this recurs, check this machine's network link")
		}
		found += fmt.Sprintf("; bootstrap peer %s %s", joins[i].ID, c.Words())
		do = cmp.Or(c.DialRemedy(), do)
	}
	return problem(found, do)
}

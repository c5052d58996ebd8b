package doctor

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/node/internal/host/peering"
)

// peeringChecks has a finding for each peering peer that is missing, or one for all if none is.
func (d *Doctor) peeringChecks() (checks []check) {
	if d.Peering == nil {
		return nil
	}
	add := func(f Finding) {
		checks = append(checks, check{"peering", func(context.Context) Finding { return f }})
	}

	peers := d.Peering.List()
	for _, p := range peers {
		if !p.Connected {
			add(missingPeer(p))
		}
	}
	if len(checks) == 0 && len(peers) > 0 {
		add(ok(count(len(peers), "peer") + " kept connected"))
	}
	return checks
}

func missingPeer(p peering.Status) Finding {
	found := fmt.Sprintf("peer %s has been missing for %s", p.ID, time.Since(p.Lost).Round(time.Second))
	if p.Cause != "" {
		found += ": it " + p.Cause.Words()
	}
	remedy := cmp.Or(p.Cause.DialRemedy(), "check its address with p2pnode peering ls")
	f := warning(found, fmt.Sprintf("%s; to stop dialling it: p2pnode peering rm %s", remedy, p.ID))
	f.Peer, f.Cause = p.ID.String(), string(p.Cause)
	return f
}

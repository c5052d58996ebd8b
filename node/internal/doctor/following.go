package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"
)

// FollowingPin describes a pin that moves to each new version.
type FollowingPin struct {
	Label   string    // its name, and what it follows
	Newest  cid.Cid   // the version that it lacks; undefined if it knows of none
	Since   time.Time // when it fell behind
	Problem string    // why its last move has failed, or why it follows no more
	Full    bool      // the problem is a lack of room
}

// updateTimeLong is when a pin's update deserves a look, although it has not failed.
const updateTimeLong = time.Hour

// checkFollowing gives a finding for each following pin that needs action, or else one that counts them.
func (d *Doctor) checkFollowing(ctx context.Context) (findings []Finding) {
	if d.Following == nil {
		return nil
	}
	pins := d.Following(ctx)
	updating := 0
	for _, p := range pins {
		behind := fmt.Sprintf("the pin %s has been behind since %s, and lacks version %s", p.Label, utc(p.Since), p.Newest)
		switch {
		case p.Full:
			findings = append(findings, problem(behind+": "+p.Problem, "free some space on the disk, or "+raiseLimit+"; the pin moves on by itself once there is room"))
		case p.Problem != "" && p.Newest.Defined():
			findings = append(findings, problem(behind+": "+p.Problem, "the pin keeps trying; check its sources with p2pnode doctor TICKET, or /ipns/NAME"))
		case p.Problem != "":
			findings = append(findings, warning(fmt.Sprintf("the pin %s follows no more, and keeps its last version: %s", p.Label, p.Problem),
				"ask the publisher for a new ticket, or remove the pin with p2pnode pin rm"))
		case p.Newest.Defined() && time.Since(p.Since) > updateTimeLong:
			findings = append(findings, warning(behind, "see whether its download moves, with p2pnode status"))
		case p.Newest.Defined():
			updating++
		}
	}

	switch {
	case len(findings) > 0 || len(pins) == 0:
		return findings
	case d.Host == nil:
		return []Finding{warning(count(len(pins), "following pin")+" cannot move while the node is offline", startDaemon)}
	}
	return []Finding{ok(fmt.Sprintf("%s, %d fetching a new version", count(len(pins), "following pin"), updating))}
}

package doctor

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// checkSync checks the sync of private documents. It has a finding for each member or keeper that needs action, or else
// one for all. It has none if no document is shared.
func (d *Doctor) checkSync(ctx context.Context) (list []Finding) {
	if d.Peers == nil {
		return nil
	}
	peers, err := d.Peers(ctx)
	if err != nil || len(peers) == 0 { // a node with another kind of key has no documents
		return nil
	}

	if d.Host != nil && !d.Syncs() {
		return []Finding{warning("the sync of documents is off", "turn it on: p2pnode doc sync on, or in an app SetOnline(true)")}
	}

	online, behind := 0, 0
	for _, p := range peers {
		if p.Online {
			online++
		}
		if p.Behind > 0 {
			behind++
		}
		if f := d.peerFinding(p); f.State != OK {
			f.Peer, f.Cause = p.ID.String(), string(p.Problem.Cause)
			list = append(list, f)
		}
	}
	if len(list) > 0 {
		return list
	}

	found := fmt.Sprintf("documents are shared with %s: %d online, %d behind", count(len(peers), "other device"), online, behind)
	if d.Host != nil && online == 0 && behind == len(peers) {
		return []Finding{warning(found, "keep this device online until another is, or add a keeper; to list them: p2pnode workspace status WORKSPACE")}
	}
	return []Finding{ok(found)}
}

// peerFinding judges one device. Members come and go, while a keeper should always answer.
func (d *Doctor) peerFinding(p replica.Peer) Finding {
	if p.Problem == nil {
		return ok("")
	}
	subject := "member"
	if p.Keeper {
		subject = "keeper"
	}
	contact := "it has never answered"
	if !p.LastContact.IsZero() {
		contact = "it last answered at " + utc(p.LastContact)
	}
	found := fmt.Sprintf("sync with the %s %s has stopped: %s; %s, and is behind in %s", subject, p.ID, p.Problem.Message, contact, count(p.Behind, "document"))

	switch p.Problem.Cause {
	case replica.CauseFull, replica.CauseRefused:
		return problem(found, p.Problem.Remedy)
	case replica.CauseFailed:
		return warning(found, p.Problem.Remedy)
	}
	if p.Keeper && d.Host != nil {
		return warning(found, p.Problem.Remedy)
	}
	return ok("")
}

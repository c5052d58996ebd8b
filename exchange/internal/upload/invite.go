package upload

import (
	"cmp"
	"slices"
	"time"
)

// In a crowd every leaf is soon requested from some peer, and another peer that also has it sits idle because the
// requesters do not know that it is free. So it invites requests, from a few peers at a time: if all came at once
// they would wait for each other.
const (
	// idleTime is the least time between two attempts to find work for an idle uplink.
	idleTime   = 50 * time.Millisecond
	invitesMax = 2 // peers per attempt
	// inviteAhead is how long before the uplink drains invitations go out. The requests take two
	// round trips, since they are first cancelled elsewhere.
	inviteAhead = 300 * time.Millisecond
	// ignoredMax is how many invitations, at doubling intervals, a peer may ignore: it need not want
	// the leaves that it lacks.
	ignoredMax = 5
)

type invites struct {
	last    time.Time
	ignored int // in a row
}

// RenewInvites ends the backoff of invitations to the peer: it has requested something, or there
// is a new leaf that it may want.
func (p *Peer) RenewInvites() { p.invites.ignored = 0 }

// invite finds work for an uplink that is about to go idle: it tells a few peers that their requests would be served at
// once. It does nothing while requests wait, or under an upload limit.
func (s *Scheduler) invite() {
	if s.now.Before(s.invitedAt.Add(idleTime)) || s.hasRequests() || s.o.Pace.Limited() {
		return
	}
	if s.uplink.Rate() > 0 && s.uplink.IsFull() {
		return
	}
	if !s.machines[Swarm].await(&s.inviteDue, s.now, s.uplink.Free().Add(-inviteAhead)) {
		return
	}
	peers := filter(s.peers, s.mayInvite)
	if len(peers) == 0 {
		return
	}
	slices.SortStableFunc(peers, s.compareInvitees)
	for _, p := range peers[:min(len(peers), invitesMax)] {
		p.invites = invites{s.now, p.invites.ignored + 1}
		if p.state == Choked {
			s.allow(p, allowCrowd)
		}
		p.client.Invite()
	}
	s.invitedAt = s.now
	s.machines[Swarm].Set(&s.inviteDue, s.now.Add(idleTime))
}

func (s *Scheduler) mayInvite(p *Peer) bool {
	return len(p.replies) == 0 && p.invites.ignored < ignoredMax &&
		!s.now.Before(p.invites.last.Add(idleTime<<p.invites.ignored)) && p.isInterested()
}

// compareInvitees puts peers that give first, then those that were invited or served longest ago.
func (s *Scheduler) compareInvitees(a, b *Peer) int {
	gives := func(p *Peer) int { return cmp.Compare(p.income.at(s.now), 0) }
	return cmp.Or(gives(b)-gives(a), a.invites.last.Compare(b.invites.last), a.lastTurn.Compare(b.lastTurn))
}

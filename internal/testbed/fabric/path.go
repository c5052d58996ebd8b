package fabric

import "time"

// A segment that has left the uplink passes the functions of this file in order. Each runs at the time at which the segment
// gets there, because a gate that others share must see all segments in the order of their arrival.

// depart takes a segment that leaves the uplink at time left through the sender's shared bottleneck.
func (c *conn) depart(seg segment, left time.Time) {
	f := c.nic.f
	exit, _ := f.shared.Between(c.nic.line, c.remote.nic.line)
	if exit == nil {
		c.travel(seg, left)
		return
	}
	f.at(left, func(now time.Time) { c.travel(c.sender.cross(exit, seg, now)) })
}

// travel schedules the arrival of a segment that leaves the sender's side at time left. It never overtakes earlier segments.
func (c *conn) travel(sent segment, left time.Time) {
	f := c.nic.f
	seg, at := c.sender.suffer(sent, left.Add(f.delay(c.nic, c.remote.nic)))
	if at.Before(c.lastArrival) {
		at = c.lastArrival
	}
	c.lastArrival = at
	f.at(at, func(now time.Time) { c.arrive(seg, now) })
}

// arrive takes a segment that has reached the receiver's side through the shared bottleneck there, unless a crash, a
// close or a cut stops it.
func (c *conn) arrive(seg segment, now time.Time) {
	f, to := c.nic.f, c.remote.nic
	switch {
	case to.dead && f.nics[to.addr] == to:
		return // the peer has crashed and not restarted, so nothing answers
	case c.remote.ended != nil && (f.cut(c.nic, to) == OneWay || f.cut(to, c.nic) == OneWay):
		c.held = append(c.held, seg) // no reset comes back
		return
	case c.remote.ended != nil:
		c.refuse(now)
		return
	case f.cut(c.nic, to) != Open:
		c.held = append(c.held, seg)
		return
	}

	// The segment got through, but a cut in the other direction holds its acknowledgement.
	if !c.silentSince.IsZero() {
		c.unacked += seg.size
	}

	_, entry := f.shared.Between(c.nic.line, to.line)
	if entry == nil {
		c.descend(seg, now)
		return
	}
	passed, left := c.sender.cross(entry, seg, now)
	f.at(left, func(now time.Time) { c.descend(passed, now) })
}

// descend takes a segment through the receiver's downlink, which carries one segment at a time for all its connections.
func (c *conn) descend(seg segment, now time.Time) {
	f, to := c.nic.f, c.remote.nic
	passed, left := c.sender.cross(&to.gates.Down, seg, now)
	to.traffic.BytesIn += int64(passed.try.size)
	to.traffic.PacketsIn += int64(passed.try.packets())
	if passed.try.lost == 0 {
		for _, fr := range passed.frames {
			f.note(now, c.nic.addr, to.addr, fr)
		}
	}

	if to.line.Down == 0 {
		c.sender.land(passed, now)
		return
	}
	f.at(left, func(now time.Time) { c.sender.land(passed, now) })
}

// refuse sends c a reset on behalf of a remote end that has forgotten the connection, or of a host that has crashed and
// restarted.
func (c *conn) refuse(now time.Time) {
	if c.ended == nil {
		f := c.nic.f
		f.at(now.Add(f.delay(c.remote.nic, c.nic)), func(time.Time) { c.end(errRemoteReset) })
	}
}

package fabric

import "time"

// SetGroup puts a peer into a group; all begin in group 0.
func (n *NIC) SetGroup(group int) {
	f := n.f
	f.mu.Lock()
	defer f.mu.Unlock()
	n.group = group
	f.recheck(n)
}

// SetCut separates the groups a and b, or joins them again.
func (f *Fabric) SetCut(a, b int, c Cut) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cuts.Set(a, b, c)
	for _, n := range f.inOrder() {
		f.recheck(n)
	}
}

// cut returns the cut that packets from a to b meet. A path with total loss counts as OneWay in each direction.
func (f *Fabric) cut(a, b *NIC) Cut {
	c := f.cuts.Between(a.group, b.group)
	if c == Open && a.line.LossTo(b.line) >= 1 {
		return OneWay
	}
	return c
}

// joined reports whether packets pass in both directions.
func (f *Fabric) joined(a, b *NIC) bool { return f.cut(a, b) == Open && f.cut(b, a) == Open }

// recheck applies the current cuts to the connections of n: it resets them, starts or cancels their timeout, and
// resumes held segments.
func (f *Fabric) recheck(n *NIC) {
	now := time.Now()
	for _, c := range n.inOrder() {
		remote := c.remote
		switch {
		case f.cut(n, remote.nic) == Drop:
			c.end(errRemoteReset)
			remote.end(errRemoteReset)
		case f.joined(n, remote.nic):
			c.silentSince, remote.silentSince = time.Time{}, time.Time{}
		case c.silentSince.IsZero():
			c.silentSince, remote.silentSince = now, now
			f.at(now.Add(f.o.KeepAlive), func(time.Time) {
				if c.silentSince.Equal(now) {
					c.end(errTimeout)
					remote.end(errTimeout)
				}
			})
		}
		c.resume(now)
		remote.resume(now)
	}
}

// resume sends the segments and acknowledgements that a cut has held, if their way is open.
func (c *conn) resume(now time.Time) {
	if c.nic.f.cut(c.nic, c.remote.nic) != Open {
		return
	}
	held := c.held
	c.held = nil
	for _, seg := range held {
		c.travel(seg, now)
	}
	if c.nic.f.o.Congestion {
		c.nic.offer(c, now) // the acknowledgements that the cut has held count now
	}
	if r := c.remote; r.unacked > 0 {
		r.unacked = 0
		r.nic.offer(r, now)
	}
}

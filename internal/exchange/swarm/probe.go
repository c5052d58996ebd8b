package swarm

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// This file measures the queue before our uplink while a crowd is served, for the brake.
//
// A Ping's one-way delay, less the least ever seen to that peer, is its time in queues; the offset between the
// clocks cancels out. Only a delay that two peers both see can be our own queue.

const (
	// probePeriod is the least time between two pings while the brake is engaged, and watchPeriod
	// while it is not.
	probePeriod = 50 * time.Millisecond
	watchPeriod = 250 * time.Millisecond
	// probedMax is how many peers are pinged in turn. Few are enough, and are seen more often
	// with an empty queue.
	probedMax = 6

	forever = time.Duration(math.MaxInt64)
)

// probe is the state of pings to one peer.
type probe struct {
	epoch    time.Time // of our clock, as that peer sees it
	sentAt   time.Time
	awaiting bool          // for ever, if the peer is too old to know Ping
	least    time.Duration // one-way delay, or forever until it is measured
}

// prober holds the last measurement.
type prober struct {
	next  alarm.Alarm
	from  *remote
	queue time.Duration
}

// keepProbing schedules the next ping. On a slow link there are at most eight to a quantum.
func (m *Machine) keepProbing() {
	period := watchPeriod
	if rate := m.uploads.BrakeRate(); rate > 0 {
		period = max(probePeriod, time.Duration(upload.Quantum/8/rate*float64(time.Second)))
	}
	if !m.prober.next.IsSet() {
		m.Alarms.Set(&m.prober.next, m.Now.Add(period))
	}
}

// ping probes the next peer, and those never measured. It prefers one that is being sent nothing,
// since a ping also waits behind the blocks of its own connection.
func (m *Machine) ping() {
	downloaders := slices.DeleteFunc(slices.Clone(m.order), func(r *remote) bool {
		return r.channels() == 0 || flow.OnLAN(r.up.Near, r.rtt())
	})
	if len(downloaders) < 2 || !slices.ContainsFunc(downloaders, func(r *remote) bool { return r.up.IsReceiving() }) {
		return
	}
	m.keepProbing()
	downloaders = slices.DeleteFunc(downloaders, func(r *remote) bool { return r.probe.awaiting })
	downloaders = downloaders[:min(len(downloaders), probedMax)]
	burden := func(r *remote) int {
		if r.up.IsReceiving() || r == m.prober.from {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(downloaders, func(a, b *remote) int {
		return cmp.Or(burden(a)-burden(b), a.probe.sentAt.Compare(b.probe.sentAt))
	})
	for k, r := range downloaders {
		if k == 0 || r.probe.least == forever {
			r.probe.awaiting, r.probe.sentAt = true, m.Now
			m.send(r, frame.Ping{})
		}
	}
}

// handlePing answers a Ping, unless the last answer has not left yet.
func (m *Machine) handlePing(r *remote) {
	if !r.outbox.hasPong {
		r.outbox.hasPong = true
		m.send(r, frame.Pong{Clock: m.Now.Sub(r.probe.epoch).Milliseconds()})
	}
}

// handlePong takes a sample of the queue. A Pong that answers no Ping may be left from an earlier connection.
func (m *Machine) handlePong(r *remote, f frame.Pong) {
	p, last := &r.probe, &m.prober
	if !p.awaiting {
		return
	}
	p.awaiting = false

	delay := time.Duration(f.Clock)*time.Millisecond - p.sentAt.Sub(p.epoch)
	p.least = min(p.least, delay)
	if r != last.from && !m.uploads.Measured(min(delay-p.least, last.queue)) {
		for _, o := range m.order { // a route may have changed, or a clock drifted
			o.probe.least = forever
		}
		p.least = delay
	}
	last.from, last.queue = r, delay-p.least
}

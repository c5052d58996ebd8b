// Package silence judges the silence of one peer: when to probe its connections, and which of them are dead. It is a
// pure machine, which package liveness drives. [State] says what each state promises.
//
// A connection is probed for one of five reasons, which differ only in how long the answer may take:
//
//	reason                                      after silence of   the answer may take
//	a caller waits for the peer (Expect)        QuietTime          probeTime, or patientTime if it has reached the peer
//	a caller checks that it is there (Ask)      QuietTime          patientTime before a test of the path
//	the peer answers on a newer connection      none               replacedTime
//	the muxer's ping has had no answer          idleTime           patientTime
//	the peer holds a reservation for this host  heldTime           QuietTime before a test of the path, and after it
//
// The delay of the path is added to each. No second connection can test an inbound or relayed path, so Ask waits
// idleTime longer there.
//
// Invariant: a connection is dead only if nothing has moved on it since an unanswered probe began, or if its peer has
// abandoned it.
package silence

import (
	"slices"
	"time"
)

const (
	// QuietTime is how long a peer that owes data may be silent before it is probed. The transports' own timeouts
	// take 30 s and more.
	QuietTime = 2 * time.Second
	// PingPeriod is how often a muxer must ping to make its connection [Conn.Pinged].
	PingPeriod = 30 * time.Second

	idleTime     = PingPeriod + QuietTime/2 // so that a ping's answer comes first
	heldTime     = 5 * time.Second          // a NAT may forget a connection at any moment
	probeTime    = 4 * time.Second
	replacedTime = time.Second
	patientTime  = 10 * time.Second
	// rebuildTrips is about how many round trips a new connection needs to reach the speed of the old one. A shorter
	// outage is cheaper to sit out.
	rebuildTrips = 20
)

// State is what is known of a peer.
type State int

const (
	// Away means that there is no connection: none was made, it has ended, or it was dead. What was sent may be lost,
	// and no stream of the peer will bring more.
	Away State = iota
	// Probed means that the peer is silent, and has yet to answer a probe. Its streams are intact, so their answers
	// still come if the line does. The state ends in Moving or Away; after [Expect] that takes 4 s and 4 round trips, or 20
	// round trips if that is more. The 4 s become 10 once the connection is [Conn.Reached]. It takes up to 10 s longer
	// while another download fills this host's line.
	Probed
	// Quiet means that the peer is connected, silent for QuietTime or more, and not probed. It may be idle or gone.
	Quiet
	// Moving means that the peer has shown life within QuietTime: bytes of any protocol, a handshake, the answer to a probe,
	// or during a probe the acknowledgement of much data. It does not mean that any request is being served.
	Moving
)

func (s State) String() string { return [...]string{"away", "probed", "quiet", "moving"}[s] }

// Conn is the present reading of an open connection.
type Conn struct {
	ID            string
	Opened, Heard time.Time     // Heard is when bytes last arrived, if known
	Delay, MinRTT time.Duration // what the path adds to an answer's time, and its round trip without queues
	Moved         bool          // the transport has carried data since the running probe began
	Reached       bool          // the peer's kernel has acknowledged bytes since then
	Pinged        bool          // its muxer pings, and leaves the verdict to this machine
	Relayed       bool          // it runs through a relay
	Relaying      bool          // it carries relayed connections, behind which a probe may queue
	Inbound       bool
}

// An Event is news of the peer, or of the connection Conn.
type Event struct {
	Kind EventKind
	Conn string
}

// EventKind says what has happened.
type EventKind int

// The kinds of events.
const (
	Look      EventKind = iota // only the time and the readings are new
	Expect                     // a caller waits for the peer, and nothing comes
	Ask                        // the same, but that caller would rather sit out an outage than lose the connection
	Hold                       // the peer holds a reservation for this host
	Release                    // it does so no longer
	Opened                     // Conn is new
	Answered                   // the probe of Conn has had its answer
	Refused                    // its stream has failed instead, which is no silence either
	Confirmed                  // AwaitQueue or AwaitPath has ended for Conn
	Abandoned                  // the peer says on Conn that it has closed all earlier connections
)

// An Action is an order for the connection Conn.
type Action struct {
	Kind ActionKind
	Conn string
}

// ActionKind says what to do.
type ActionKind int

// The kinds of actions.
const (
	Probe      ActionKind = iota // send a probe, and measure Conn.Moved from now on
	AwaitQueue                   // wait until an answer that has been sent by now must have passed this host's own queue
	AwaitPath                    // wait until a second connection along the same path works
	Stop                         // end the probe and its wait, without a further event
	CloseDead
	Repunch // close the relayed connection, so that the peer's next dial starts a hole punch
)

// stage is how far the probe of a connection has come.
type stage int

const (
	unprobed   stage = iota
	waiting          // for the answer, until the deadline
	confirming       // that neither a queue nor an outage explains the silence
	confirmed        // dead at the deadline
	dead
)

// link is a connection, and its probe.
type link struct {
	Conn
	alive    time.Time // its last sign of life
	stage    stage
	sent     time.Time
	deadline time.Time
	delay    time.Duration // the longest Delay during the probe
	routine  bool          // an outage does not end the connection
	fresh    bool          // the answer to its probe puts the older connections in doubt
	rival    *link         // the newer connection that has put it in doubt
}

func (l *link) isProbed() bool { return l.stage != unprobed && l.stage != dead }

// Machine judges one peer. The zero value is ready.
type Machine struct {
	links   []*link
	held    bool
	now     time.Time
	next    time.Time
	actions []Action
}

// Step takes an event and the readings of all open connections.
func (m *Machine) Step(now time.Time, conns []Conn, e Event) []Action {
	m.now, m.next, m.actions = now, time.Time{}, nil
	m.read(conns)

	switch e.Kind {
	case Expect:
		m.expect()
	case Ask:
		m.ask()
	case Hold, Release:
		m.held = e.Kind == Hold
	}
	if l := m.link(e.Conn); l != nil && l.stage != dead {
		m.handle(l, e.Kind)
	}

	for _, l := range m.links {
		m.advance(l)
	}
	return m.actions
}

// State returns the state after the last step.
func (m *Machine) State() State {
	state := Away
	for _, l := range m.links {
		switch {
		case l.stage == dead:
		case m.now.Sub(l.alive) < QuietTime:
			return Moving
		case l.stage != unprobed:
			state = Probed
		case state == Away:
			state = Quiet
		}
	}
	return state
}

// Settled reports whether each connection that a caller waits for has shown life or is closed.
func (m *Machine) Settled() bool {
	return !slices.ContainsFunc(m.links, func(l *link) bool { return l.stage != unprobed && !l.routine })
}

// Next returns when the machine needs a Look, or zero for never.
func (m *Machine) Next() time.Time { return m.next }

// Idle reports whether the machine knows no more than a new one would.
func (m *Machine) Idle() bool {
	return !m.held && m.next.IsZero() && !slices.ContainsFunc(m.links, func(l *link) bool { return l.stage != unprobed })
}

func (m *Machine) link(id string) *link {
	for _, l := range m.links {
		if l.ID == id {
			return l
		}
	}
	return nil
}

// read brings the links up to date.
func (m *Machine) read(conns []Conn) {
	var open []*link
	for _, c := range conns {
		l := m.link(c.ID)
		if l == nil {
			l = &link{alive: c.Opened}
		}
		l.Conn, l.alive = c, latest(l.alive, c.Heard)
		open = append(open, l)

		if l.isProbed() {
			m.review(l)
		}
	}

	for _, l := range m.links {
		if slices.Contains(open, l) {
			continue
		}
		// libp2p has punched no hole, since it had a direct connection.
		if r := l.rival; r != nil && r.Relayed && r.Inbound && !l.Relayed && slices.Contains(open, r) {
			m.do(Repunch, r)
		}
		m.stop(l)
	}
	m.links = open
}

// review applies a new reading to a running probe.
func (m *Machine) review(l *link) {
	// Only acknowledgements lengthen a round trip, so the path works, and the answer waits in the same growing queue.
	if l.Delay > l.delay {
		l.deadline, l.delay = l.deadline.Add(l.Delay-l.delay), l.Delay
	}

	// The path works, so the answer probably waits behind a packet that the peer's full queue keeps dropping. A new
	// connection would enter the same queue, and lose all that has arrived after that packet.
	isAwaited := !l.routine && !l.fresh && l.rival == nil
	if l.Reached && isAwaited {
		l.deadline = latest(l.deadline, l.sent.Add(patientTime+l.delay))
	}

	switch {
	case l.fresh && !m.due(l.deadline): // only its answer counts, for as long as that may come
	case l.alive.After(l.sent):
		m.acquit(l, l.alive)
	case l.Moved:
		m.acquit(l, m.now)
	}
}

func (m *Machine) expect() {
	if m.State() == Moving {
		return
	}
	for _, l := range m.links {
		m.probe(l, max(probeTime+l.Delay, rebuildTrips*l.MinRTT))
	}
}

func (m *Machine) ask() {
	if m.State() != Quiet {
		return
	}
	for _, l := range m.links {
		if l.stage != unprobed {
			continue
		}
		limit := patientTime + l.Delay
		if l.Inbound || l.Relayed { // no second connection can test its path, so it gets as long as an idle one
			limit += idleTime
		}
		m.probe(l, limit)
		l.routine = true
	}
}

func (m *Machine) handle(l *link, kind EventKind) {
	switch kind {
	case Opened:
		// The peer may have abandoned the others during an outage, and libp2p would still prefer them for new streams.
		// But a mere test of the path replaces nothing, so the new connection must answer first.
		if len(m.replacedBy(l)) > 0 {
			m.probe(l, probeTime+l.Delay)
			l.fresh = true
		}
	case Answered:
		if l.fresh {
			m.doubt(l)
		}
		m.acquit(l, m.now)
	case Refused:
		m.acquit(l, m.now)
	case Confirmed:
		if l.stage != confirming { // its reading has just shown life
			return
		}
		l.stage = confirmed
		if l.routine {
			l.deadline = m.now.Add(max(l.grace(), l.Delay))
		}
	case Abandoned:
		for _, old := range m.links {
			if old.stage != dead && l.Opened.Sub(old.Opened) > QuietTime+l.Delay { // else both peers may have dialled
				m.condemn(old)
			}
		}
	}
}

// replacedBy returns the connections that a new one may have replaced. A relayed one that gives way to a direct one has
// a grace period, however slow it is.
func (m *Machine) replacedBy(fresh *link) []*link {
	return slices.DeleteFunc(slices.Clone(m.links), func(old *link) bool {
		return old == fresh || old.Opened.After(fresh.Opened) || (old.Relayed && !fresh.Relayed)
	})
}

// doubt probes the connections that a working one may have replaced. Their own estimates may date from before an outage.
func (m *Machine) doubt(fresh *link) {
	for _, old := range m.replacedBy(fresh) {
		limit := replacedTime
		if fresh.Opened.Sub(old.Opened) <= QuietTime {
			limit = probeTime // more likely, both peers have dialled at once
		}
		m.probe(old, limit+fresh.Delay)
		old.rival = fresh
	}
}

// grace returns how long a routine probe is left once the path is known to work.
func (l *link) grace() time.Duration {
	if l.Relaying {
		return patientTime
	}
	return QuietTime
}

// advance does for a connection what the time and its reading call for.
func (m *Machine) advance(l *link) {
	if l.stage == dead {
		return
	}
	if l.Pinged && m.due(l.alive.Add(idleTime)) {
		m.probe(l, patientTime+l.Delay)
	}
	// The relay would miss a close during an outage and go on using the connection, which may also survive.
	if m.held && !l.Relayed && l.stage == unprobed && m.due(l.alive.Add(heldTime)) {
		m.probe(l, max(QuietTime, l.Delay))
		l.routine = true
	}

	switch {
	case l.stage == unprobed && l.alive.After(latest(l.Heard, l.Opened)):
		m.due(l.alive.Add(QuietTime)) // only the machine knows of this sign, and is not Idle while it counts
	case l.stage == waiting && m.due(l.deadline):
		l.stage = confirming
		if l.routine {
			m.do(AwaitPath, l)
		} else {
			m.do(AwaitQueue, l)
		}
	case l.stage == confirmed && m.due(l.deadline):
		m.condemn(l)
	}
}

// probe demands a sign of life within limit. A running probe serves too, unless it is a routine one.
func (m *Machine) probe(l *link, limit time.Duration) {
	if l.routine {
		m.stop(l)
	}
	switch deadline := m.now.Add(limit); {
	case l.stage == unprobed:
		l.stage, l.sent, l.deadline, l.delay = waiting, m.now, deadline, l.Delay
		m.do(Probe, l)
	case deadline.Before(l.deadline):
		l.deadline = deadline
	}
}

// acquit ends the probe of a connection that was alive at a time.
func (m *Machine) acquit(l *link, alive time.Time) {
	m.stop(l)
	l.alive, l.rival = alive, nil
}

func (m *Machine) condemn(l *link) {
	m.stop(l)
	l.stage = dead
	m.do(CloseDead, l)
}

func (m *Machine) stop(l *link) {
	if l.isProbed() {
		m.do(Stop, l)
	}
	l.stage, l.routine, l.fresh = unprobed, false, false
}

// due reports whether a time has come, and else asks for a Look at that time.
func (m *Machine) due(t time.Time) bool {
	if !t.After(m.now) {
		return true
	}
	if m.next.IsZero() || t.Before(m.next) {
		m.next = t
	}
	return false
}

func (m *Machine) do(kind ActionKind, l *link) { m.actions = append(m.actions, Action{kind, l.ID}) }

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

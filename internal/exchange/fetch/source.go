package fetch

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

const (
	// creditDoubtful is the credit after two HAVEs that were not followed by their blocks.
	creditDoubtful = -2
	// creditWrittenOff is the credit at which nothing more is expected of a source that has delivered nothing.
	creditWrittenOff = -8
)

// Source is a peer or a server that can be asked for blocks. A peer is one source, whichever protocols it speaks.
type Source struct {
	s        *Scheduler
	id       peer.ID // empty if it is no peer, and so may learn only public CIDs
	traits   Traits
	outsider bool // see Options.Outsider

	suppliers []*Supplier
	hinted    map[*want]struct{} // the wants that have a hint of it
	inquiries int                // open

	window        flow.Window
	pending       int       // estimated bytes that it owes
	requests      int       // open
	swarmRequests int       // of those
	blocks        int       // delivered, ever
	deliveredAt   time.Time // of its last whole block
	arriving      arrival
	sliceDelay    sliceDelay

	silence silence
	timer   alarm.Alarm // see watch
	record  record
}

// arrival is the part of a source's messages that is here, but not complete.
type arrival struct {
	size  int // bytes
	left  int // bytes still to come of the latest; 0 if unknown
	meter flow.Meter
}

// record holds the evidence against a source.
type record struct {
	faults  int
	denials int // leaves that it announced and then did not send
	credit  int // below 0 after broken promises and junk
}

// AddSource adds a connected peer, or with an empty ID a source that is no peer. Such a source is never probed, and
// learns nothing of a session that has a secret or a SearchBy.
func (s *Scheduler) AddSource(id peer.ID) *Source {
	src := &Source{s: s, id: id, hinted: make(map[*want]struct{}), window: flow.Window{Size: flow.WindowStart}}
	src.timer.Fire = func() { s.checkDeadline(src) }
	s.sources = append(s.sources, src)
	if src.isPeer() {
		src.outsider = s.isOutsider(id)
		s.peers[id] = src
	}
	return src
}

// Peer returns the source of a peer, or nil.
func (s *Scheduler) Peer(id peer.ID) *Source { return s.peers[id] }

// Describe sets the traits of a source. Without carriers it is asked for nothing.
func (src *Source) Describe(t Traits) {
	s, old := src.s, src.traits
	src.traits = t
	if t.DAGs != old.DAGs {
		s.loseChannels(src)
	}
	if t.Blocks != old.Blocks {
		s.loseWantlist(src)
	}

	switch {
	case t.DAGs != old.DAGs || t.Blocks != old.Blocks:
		src.silence.forgive()
		s.watch(src)
		s.refreshSource(src)
		s.introduce(src)
	case t.Conns > old.Conns:
		s.touchSuppliers(src)
	}
}

// Remove forgets a source. Its wants go to others.
func (src *Source) Remove() {
	s := src.s
	src.Describe(Traits{})
	for _, u := range slices.Clone(src.suppliers) {
		s.removeSupplier(u)
	}

	s.Alarms.Stop(&src.timer)
	s.sources = without(s.sources, src)
	if src.isPeer() {
		delete(s.peers, src.id)
	}
}

// IsUsed reports whether a download knows the source.
func (src *Source) IsUsed() bool { return len(src.suppliers) > 0 }

// loseChannels forgets the channels of a source whose Opener was replaced.
func (s *Scheduler) loseChannels(src *Source) {
	for _, u := range slices.Clone(src.suppliers) {
		u.isLeecher = false
		s.closeChannel(u)
		u.removeLeaves()
		u.channel = channel{}
	}
}

// loseWantlist forgets what a source was asked by CID, when its Wantlist has ended.
func (s *Scheduler) loseWantlist(src *Source) {
	for _, w := range byAge(src.hinted) {
		w.removeHint(src)
		if r := w.requestAt(src); r != nil && r.Leaf == ByCID {
			s.takeBack(r)
		}
		s.wake(w)
	}
}

// introduce offers a source that has new carriers to the downloads.
func (s *Scheduler) introduce(src *Source) {
	s.endDial(src)
	for _, d := range s.downloads {
		s.inquireOfNewcomer(d, src)
	}
}

func (src *Source) isPeer() bool { return src.id != "" }

// MeasureRTT takes a sample of the round trip, or 0 for none.
func (src *Source) MeasureRTT(rtt time.Duration) { src.window.RoundTrip(rtt) }

// RTT returns the shortest round trip that was seen, or 0.
func (src *Source) RTT() time.Duration { return src.window.RTT }

// isProven reports whether the source has ever delivered anything.
func (src *Source) isProven() bool { return src.blocks > 0 }

// isDoubtful reports whether the source should be asked by CID only if no other can be.
func (src *Source) isDoubtful() bool {
	return src.record.credit <= creditDoubtful || src.traits.Score < 0 || src.isOnProbation()
}

// isWrittenOff reports whether the source has broken many promises, and kept none.
func (src *Source) isWrittenOff() bool {
	return src.record.credit <= creditWrittenOff && !src.isProven()
}

// report tells the driver of a peer's fault.
func (src *Source) report(k fault.Kind) {
	if src.isPeer() {
		src.s.Do(machine.Report{Peer: src.id, Fault: k})
	}
}

// countBytes adds bytes that have arrived to the rates.
func (src *Source) countBytes(size int) {
	src.window.Delivered(src.s.Now, size)
	if !src.traits.Near {
		src.s.o.Limit.Came(src.s.Now, size)
	}
}

// countDelivery counts a whole block or slice, less the bytes that Receiving has counted.
func (src *Source) countDelivery(size int) {
	counted := min(src.arriving.size, size)
	src.arriving.size -= counted
	src.arriving.left = 0
	src.countBytes(size - counted)
	src.window.Counted()

	src.blocks++
	src.silence.wasted = 0
	src.s.progress(src)
}

package runner

import (
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/cputime"
	"github.com/p2pnode/p2pnode/testground/internal/det"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

const (
	// samplePeriod is the simulated time between samples of the peers. It grows by the same amount for every
	// samplePeers peers.
	samplePeriod = 5 * time.Second
	samplePeers  = 100
	// sampleMost thins out the samples of long runs: the period is at least the network's age divided by sampleMost.
	sampleMost = 720
)

// sampler periodically measures all peers, and the process that they run in.
type sampler struct {
	watch
	period time.Duration
	last   time.Duration // simulated time of the last sample
	told   time.Duration // and of the last totals
	wall   time.Duration
	cpu    time.Duration
	links  map[*sim.Peer]linkSample
}

// linkSample is the last sample of a peer's link.
type linkSample struct {
	at    time.Duration
	bytes measure.Bytes
}

func newSampler(w watch) *sampler {
	every := time.Duration(1 + w.run.Peers/samplePeers)
	return &sampler{watch: w, period: every * samplePeriod, wall: wallTime(), links: make(map[*sim.Peer]linkSample)}
}

// look takes the samples that are due.
func (s *sampler) look(at time.Duration) {
	if at-s.last < max(s.period, at/sampleMost) {
		return
	}
	s.sampleLinks(at)
	for _, p := range s.net.Up() {
		s.run.Measure.Add(measure.PeerConnections, at, p.Number(), float64(connections(p)))
	}
	s.sampleProcess(at)
	s.last = at

	// These totals count only if the process dies. They are large, so they are sent as the run grows by a tenth.
	e := event{At: at, Messages: s.net.Messages()}
	if at-s.told >= at/10 {
		s.told = at
		e.Traffic = s.totals(fmt.Sprintf("all after %v, since the run did not end in order", at))
	}
	s.tell.event(e)
}

// finish records the rest of the traffic of a network that has closed, and each peer's totals. The last sample spans at
// least a tick, since the rate of a moment would dwarf all others.
func (s *sampler) finish(at time.Duration) {
	s.sampleLinks(max(at, s.last+tickTime))
	for _, p := range s.net.Peers() {
		b := s.links[p].bytes
		s.run.Measure.Add(measure.PeerOutTotal, at, p.Number(), float64(b.Out))
		s.run.Measure.Add(measure.PeerInTotal, at, p.Number(), float64(b.In))
	}
}

// totals returns the traffic so far, with further omissions.
func (s *sampler) totals(omits ...string) *measure.Totals {
	t := s.net.Traffic()
	t.Omits = append(t.Omits, omits...)
	if s.run.Daemon != nil {
		t.Omits = append(t.Omits, "the protocols of daemons, and their links on loopback")
	}
	return &t
}

// sampleLinks records the rates of the peers that run, or have had traffic since the last sample. A rate holds since its
// peer's previous one, so that a series adds up to the link's bytes.
func (s *sampler) sampleLinks(at time.Duration) {
	span := (at - s.last).Seconds()
	add := func(p *sim.Peer, at time.Duration, out, in int64) {
		s.run.Measure.Add(measure.PeerOutRate, at, p.Number(), float64(out)/span)
		s.run.Measure.Add(measure.PeerInRate, at, p.Number(), float64(in)/span)
	}
	for _, p := range s.net.Peers() {
		before, now := s.links[p], p.Traffic().Link
		if now == before.bytes && !p.Runs() {
			continue
		}
		if before.at < s.last { // it was down meanwhile
			add(p, s.last, 0, 0)
		}
		add(p, at, now.Out-before.bytes.Out, now.In-before.bytes.In)
		s.links[p] = linkSample{at, now}
	}
}

func (s *sampler) sampleProcess(at time.Duration) {
	if det.Exact {
		return // the process's figures would differ between runs
	}
	add, span := s.run.Measure.Add, (at - s.last).Seconds()
	wall, cpu := wallTime(), cputime.Used()
	add(measure.ProcessHeap, at, -1, metricMB("/memory/classes/heap/objects:bytes")) // garbage included
	add(measure.ProcessCPU, at, -1, (cpu-s.cpu).Seconds()/span)
	add(measure.ProcessWall, at, -1, (wall-s.wall).Seconds()/span)
	s.wall, s.cpu = wall, cpu
}

// connections counts a peer's connections. It asks the fabric if it can, because having the peer list them costs more
// than all the work of an idle peer.
func connections(p *sim.Peer) int {
	if nic, counts := p.NIC().(interface{ Open() (conns, streams int) }); counts {
		conns, _ := nic.Open()
		return conns
	}
	return len(p.Connected())
}

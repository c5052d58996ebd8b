package runner

import (
	"time"

	"github.com/p2pnode/p2pnode/internal/base/cputime"
	"github.com/p2pnode/p2pnode/testground/internal/det"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

const (
	// samplePeriod is the simulated time between samples of the peers. It grows by the same amount for every
	// samplePeers peers.
	samplePeriod = 5 * time.Second
	samplePeers  = 100
	// sampleMost thins out the samples of long runs: the period is at least the network's age divided by sampleMost.
	sampleMost = 720

	// ofPeer is the prefix of the series that are sampled from every peer.
	ofPeer = "peer_"
	// ofProcess is the prefix of the series about the process, not the network.
	ofProcess = "process_"
)

// sampler periodically measures all peers, and the process that they run in.
type sampler struct {
	watch
	period time.Duration
	last   time.Duration // simulated time of the last sample
	wall   time.Duration
	cpu    time.Duration
	bytes  map[*sim.Peer][2]int64 // out, in
}

func newSampler(w watch) *sampler {
	every := time.Duration(1 + w.run.Peers/samplePeers)
	return &sampler{watch: w, period: every * samplePeriod, wall: wallTime(), bytes: make(map[*sim.Peer][2]int64)}
}

// look takes the samples that are due.
func (s *sampler) look(at time.Duration) {
	span := (at - s.last).Seconds()
	if at-s.last < max(s.period, at/sampleMost) {
		return
	}
	s.last = at
	s.tell.event(event{At: at, Messages: s.net.Messages()})
	add := s.run.Measure.Add
	for _, p := range s.net.Up() {
		nic := p.NIC()
		if nic == nil {
			continue
		}
		before, now := s.bytes[p], nic.Traffic()
		s.bytes[p] = [2]int64{now.BytesOut, now.BytesIn}
		// A crash resets the interface's counters, so a difference may be negative.
		if out, in := now.BytesOut-before[0], now.BytesIn-before[1]; out >= 0 && in >= 0 {
			add(ofPeer+"out_bytes_per_s", at, p.Number(), float64(out)/span)
			add(ofPeer+"in_bytes_per_s", at, p.Number(), float64(in)/span)
		}
		add(ofPeer+"connections", at, p.Number(), float64(connections(p)))
	}
	if det.Exact {
		return // the process's figures would differ between runs
	}
	wall, cpu := wallTime(), cputime.Used()
	add(ofProcess+"heap_mb", at, -1, metricMB("/memory/classes/heap/objects:bytes")) // garbage included
	add(ofProcess+"cpu_s_per_s", at, -1, (cpu-s.cpu).Seconds()/span)
	add(ofProcess+"wall_s_per_s", at, -1, (wall-s.wall).Seconds()/span)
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

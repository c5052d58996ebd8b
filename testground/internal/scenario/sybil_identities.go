package scenario

import (
	"context"
	"errors"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// About 100 throwaway identities are connected at a time: more would meet a node's connection limit
// instead of its memory of servers.
const (
	flushGap  = 50 * time.Millisecond
	flushStay = 5 * time.Second
)

// flushGates shows the honest bootstrap peers a stream of new servers, to push the old ones out of their
// memory. They are a botnet of their own, so that the lasting Sybils waste no answers on them.
func (s *sybilRun) flushGates(ctx context.Context) error {
	if s.flush == 0 {
		return nil
	}
	h, err := newBotnet(s.Run, s.flush, s.flushSubnets, flushNets, flushClaimedNets)
	if err != nil {
		return err
	}
	h.hostile.Store(true)
	err = staggered(ctx, time.Duration(s.flush)*flushGap, h.peers, func(ctx context.Context, p *sim.Peer) error {
		if err := h.start(ctx, p); err != nil {
			return err
		}
		for _, gate := range s.gates {
			p.Guest().(*bot).dial(gate.Info())
		}
		time.Sleep(flushStay)
		// A goodbye frees the connection for the next. Silence afterwards makes each probe slow.
		err := p.Stop()
		time.Sleep(time.Second)
		p.NIC().Crash()
		return err
	})
	s.Measure.Add("flush_connections", s.Net.Age(), -1, float64(h.identified.Load()))
	return err
}

// startRotation gives one Sybil after the other a new identity until stop is called, so that the botnet
// is always at full strength. Hostile bootstrap peers keep theirs, by which they are dialled.
func (s *sybilRun) startRotation(ctx context.Context) (stop func() error) {
	peers := s.botnet.peers[s.hostileBootstrap:]
	if s.rotate == 0 || len(peers) == 0 {
		return func() error { return nil }
	}
	ctx, cancel := context.WithCancel(ctx)
	source, done := s.source(), make(chan error, 1)
	rotate := func() error {
		for i := 0; ; i++ {
			if !backoff.Sleep(ctx, s.rotate/time.Duration(len(peers))) {
				s.Measure.Add("rotations", s.Net.Age(), -1, float64(i))
				return nil
			}
			p := peers[i%len(peers)]
			key, _, err := crypto.GenerateEd25519Key(source)
			if err == nil {
				err = errors.Join(p.Stop(), s.botnet.startAs(ctx, p, key))
			}
			if err != nil {
				return err
			}
		}
	}
	go func() { done <- rotate() }()
	return func() error { cancel(); return <-done }
}

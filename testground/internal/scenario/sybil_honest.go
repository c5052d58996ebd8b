package scenario

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/rival"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// rebootTime is how long a restarting peer is down.
const rebootTime = 5 * time.Second

// populate adds the honest peers and the botnet.
func (s *sybilRun) populate() (err error) {
	s.honest = make([]*sim.Peer, s.Peers)
	for i := range s.honest {
		if s.honest[i], err = s.addHonest(i); err != nil {
			return err
		}
	}
	if s.botnet, err = newBotnet(s.Run, s.sybils, s.subnets, sybilNets, claimedNets); err != nil {
		return err
	}
	s.botnet.eager, s.botnet.blend = s.rush, s.blend
	s.botnet.hostile.Store(s.behave == 0)
	s.gates = s.honest[:min(bootstrappers-s.hostileBootstrap, s.Peers)]
	s.bootstrap = slices.Concat(s.gates, s.botnet.peers[:s.hostileBootstrap])
	for _, p := range s.draw(s.ordinary(), portion(s.nat, s.Peers)) {
		s.putBehindNAT(p)
	}
	return nil
}

// addHonest adds the nth honest peer. Churn makes at most twice as many as there are at a time.
func (s *sybilRun) addHonest(n int) (*sim.Peer, error) {
	addr := s.nextAddress(addressIn(honestNets, cmp.Or(s.offices, 2*s.Peers), n))
	return s.Net.Add(sim.PeerOptions{Line: s.Line(), Region: n % sim.RegionCount, Conns: s.conns, Addr: addr})
}

// putBehindNAT also gives a node the verdict that AutoNAT would, which does not run here.
func (s *sybilRun) putBehindNAT(p *sim.Peer) {
	line := s.Line()
	line.NoInbound, s.natted[p] = true, true
	p.SetLine(line)
	p.Configure(func(o *node.Options) { o.Libp2p = append(o.Libp2p, libp2p.ForceReachabilityPrivate()) })
}

// ordinary returns the honest peers other than the bootstrap peers.
func (s *sybilRun) ordinary() []*sim.Peer { return s.honest[len(s.gates):] }

// draw returns up to count random peers.
func (s *sybilRun) draw(from []*sim.Peer, count int) (drawn []*sim.Peer) {
	if count <= 0 {
		return nil
	}
	for _, i := range s.Net.Rand().Perm(len(from))[:min(count, len(from))] {
		drawn = append(drawn, from[i])
	}
	return drawn
}

func (s *sybilRun) startHonest(ctx context.Context, p *sim.Peer) error {
	if p != s.bootstrap[0] {
		p.SetBootstrap(s.bootstrap)
	}
	if !s.natted[p] {
		s.botnet.expect(p, slices.Contains(s.gates, p))
	}
	defer s.load.watch(p)
	if s.isKad() {
		return p.StartGuest(ctx, rival.KadOptions{Diverse: s.client == kadDiverse, Client: s.natted[p], State: p.State()}.Open)
	}
	return p.Start(ctx)
}

// restartSome restarts the bootstrap peers and some of the others in s.honest[:present], and then has the rest join.
func (s *sybilRun) restartSome(ctx context.Context, present int) error {
	if s.restart == 0 {
		return nil
	}
	time.Sleep(attackTime)
	others := s.draw(s.honest[len(s.gates):present], portion(s.restart, s.Peers)-len(s.gates))
	err := staggered(ctx, rampCold, slices.Concat(s.gates, others), func(ctx context.Context, p *sim.Peer) error {
		if err := p.Stop(); err != nil {
			return err
		}
		time.Sleep(rebootTime)
		return s.startHonest(ctx, p)
	})
	if err != nil {
		return err
	}
	s.Measure.Add("restarted", s.Net.Age(), -1, float64(len(s.gates)+len(others)))
	return staggered(ctx, rampCold, s.honest[present:], s.startHonest)
}

// replaceSome has peers vanish without a goodbye. For each, a newcomer joins at another address.
func (s *sybilRun) replaceSome(ctx context.Context) error {
	if s.churn == 0 {
		return nil
	}
	time.Sleep(attackTime)
	leavers, heirs := s.draw(s.ordinary(), portion(s.churn, s.Peers)), make(map[*sim.Peer]*sim.Peer)
	for i, p := range leavers {
		heir, err := s.addHonest(s.Peers + i)
		if err != nil {
			return err
		}
		if s.natted[p] {
			s.putBehindNAT(heir)
		}
		heirs[p], s.honest[slices.Index(s.honest, p)] = heir, heir
	}
	return staggered(ctx, rampCold, leavers, func(ctx context.Context, p *sim.Peer) error {
		s.botnet.forget(p)
		if err := p.Crash(true); err != nil {
			return err
		}
		return s.startHonest(ctx, heirs[p])
	})
}

// loseGates has the honest bootstrap peers vanish, and leaves them out of the measurements.
func (s *sybilRun) loseGates() error {
	if !s.outage {
		return nil
	}
	for _, p := range s.gates {
		s.botnet.forget(p)
		if err := p.Crash(true); err != nil {
			return err
		}
	}
	s.honest, s.gates = s.ordinary(), nil
	return nil
}

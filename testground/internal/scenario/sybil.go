package scenario

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// sybil: a majority of identities, all over the key space, hides all content.
var sybil = Scenario{
	Name: "sybil", Doc: "Sybils all over the key space drop provider records and name only each other", Peers: 60,
	TimeMax: 60 * time.Hour, Clients: []string{oursOnLAN, kadStock, kadDiverse},
	Params: sybilParams,
	Run:    runSybil,
}

// oursOnLAN is p2pnode with all peers at private addresses, which it does not count by subnet: the
// network without that defence.
const oursOnLAN = "p2pnode-lan"

// Stock kad-dht, without and with its diversity filter.
const kadStock, kadDiverse = "kad-dht", "kad-dht-diverse"

// sybilRun is one run of the scenario.
type sybilRun struct {
	*Run
	sybilSettings
	botnet    *botnet
	honest    []*sim.Peer // the bootstrap peers first; a newcomer takes the place of a peer that has left
	gates     []*sim.Peer // the honest bootstrap peers
	bootstrap []*sim.Peer // those and the hostile ones
	natted    map[*sim.Peer]bool
	load      dhtLoad
}

func runSybil(ctx context.Context, r *Run) (err error) {
	s := &sybilRun{Run: r, sybilSettings: readSybilSettings(r), natted: make(map[*sim.Peer]bool)}
	s.load.requests = make(map[*sim.Peer]map[string]int)
	if err := cmp.Or(r.Check(), s.checkTogether(r)); err != nil {
		return err
	}
	if err := s.populate(); err != nil {
		return err
	}

	// With restarts, a quarter of the ordinary peers join only afterwards.
	present := len(s.honest)
	if s.restart > 0 { // those depend on what the restarted peers still know
		present -= (len(s.ordinary()) + 3) / 4
	}
	if err := s.joinAmong(ctx, s.honest[len(s.gates):present]); err != nil {
		return err
	}

	// The botnet turns hostile, and the honest network goes through its restarts, churn and outage. Each of these steps
	// does nothing unless its parameter is set.
	stop := s.startRotation(ctx)
	defer func() { err = errors.Join(err, stop()) }()
	time.Sleep(s.behave)
	s.botnet.hostile.Store(true)
	if err := s.restartSome(ctx, present); err != nil {
		return err
	}
	if err := s.replaceSome(ctx); err != nil {
		return err
	}
	time.Sleep(s.settle)
	if err := s.loseGates(); err != nil {
		return err
	}

	g := &goals{r: r}
	if err := s.provideAndFind(ctx, g); err != nil {
		return err
	}
	if err := s.tryUses(ctx, g); err != nil {
		return err
	}
	return g.err()
}

// nextAddress returns the address of the next peer: public, unless the client is oursOnLAN.
func (r *Run) nextAddress(public netip.Addr) netip.Addr {
	if r.Text("client") != oursOnLAN {
		return public
	}
	n := len(r.Net.Peers())
	return netip.AddrFrom4([4]byte{10, byte(n >> 8), byte(n), 7})
}

// joinAmong starts the bootstrap peers, then the botnet and the joiners in the order that arrive says.
// The botnet knows the bootstrap peers, and learns of the others as they dial its members; a late one
// has crawled the network.
func (s *sybilRun) joinAmong(ctx context.Context, joiners []*sim.Peer) error {
	if err := s.startSybils(ctx, s.botnet.peers[:s.hostileBootstrap], nil); err != nil {
		return err
	}
	if err := sim.Each(ctx, s.gates, s.startHonest); err != nil {
		return err
	}

	// The map has one key, so the phases of the other arrival orders find no Sybils to start.
	sybils := map[string][]*sim.Peer{s.arrive: s.botnet.peers[s.hostileBootstrap:]}
	if s.arrive != arriveLast {
		if err := s.startSybils(ctx, sybils[arriveFirst], s.gates); err != nil {
			return err
		}
	}

	// The joiners start in two halves, with mixed Sybils among them. A flush may precede either half.
	for i, when := range []string{flushFirst, flushHalf} {
		if when == flushHalf {
			s.Measure.Add("sybils_at_half", s.Net.Age(), -1, float64(s.botnet.size()))
		}
		if s.flushAt == when {
			if err := s.flushGates(ctx); err != nil {
				return err
			}
		}
		half := func(of []*sim.Peer) []*sim.Peer { return of[len(of)*i/2 : len(of)*(i+1)/2] }
		mixed := make(chan error)
		go func() { mixed <- staggered(ctx, rampCold/2, half(sybils[arriveMixed]), s.botnet.start) }()
		if err := errors.Join(staggered(ctx, rampCold/2, half(joiners), s.startHonest), <-mixed); err != nil {
			return err
		}
	}

	if s.arrive != arriveLast {
		return nil
	}
	time.Sleep(attackTime)
	return s.startSybils(ctx, sybils[arriveLast], s.honest)
}

// startSybils starts members of the botnet, which then rushes the victims.
func (s *sybilRun) startSybils(ctx context.Context, sybils, victims []*sim.Peer) error {
	for _, p := range sybils {
		if err := s.botnet.start(ctx, p); err != nil {
			return err
		}
	}
	if len(victims) > 0 {
		time.Sleep(attackTime / 4)
		for _, p := range victims {
			s.botnet.meet(p.ID(), true)
		}
		time.Sleep(attackTime / 4)
	}
	return nil
}

// staggered starts do for each peer, at even intervals over a period, and waits for all.
func staggered(ctx context.Context, period time.Duration, peers []*sim.Peer, do func(context.Context, *sim.Peer) error) error {
	return sim.Each(ctx, peers, func(ctx context.Context, p *sim.Peer) error {
		time.Sleep(period * time.Duration(slices.Index(peers, p)+1) / time.Duration(len(peers)))
		return do(ctx, p)
	})
}

// provideAndFind has each honest peer provide a CID and look for those of others, once each.
func (s *sybilRun) provideAndFind(ctx context.Context, g *goals) error {
	r, peers, finds := s.Run, s.honest, s.finds
	provided, surrounded, before := make([]cid.Cid, len(peers)), make([]bool, len(peers)), r.sent(isDHT)
	err := inTurns(ctx, peers, bucketSize, func(ctx context.Context, p *sim.Peer) (err error) {
		r.Measure.Add("table_peers", r.Net.Age(), p.Number(), float64(running[finder](p).Table()))
		i := slices.Index(peers, p)
		if provided[i], err = r.provide(ctx, p); err == nil {
			surrounded[i] = s.botnet.surrounds(keyspace.Of(provided[i].Hash()))
		}
		return err
	})
	if err != nil {
		return err
	}
	time.Sleep(attackTime / 4)
	r.perCall("provide", before, len(peers))

	// A CID whose nearest servers are all Sybils counts as not findable. The share of the others is recorded as the
	// ceiling.
	var found, findable atomic.Int64
	targets, before := r.targets(len(peers), finds), r.sent(isDHT)
	err = inTurns(ctx, peers, bucketSize, func(ctx context.Context, p *sim.Peer) error {
		for _, t := range targets[slices.Index(peers, p)] {
			if !surrounded[t] {
				findable.Add(1)
			}
			if r.find(ctx, p, provided[t], peers[t]) == nil {
				found.Add(1)
			}
		}
		return ctx.Err()
	})

	r.perCall("find", before, finds*len(peers))
	r.Measure.Add("dht_messages_per_peer", r.Net.Age(), -1, float64(r.sent(isDHT).Writes)/float64(len(peers)))
	s.measureLoad(provided)
	r.Logf("%d of %d lookups find the provider", found.Load(), finds*len(peers))
	r.Measure.Add("ceiling_share", r.Net.Age(), -1, share(int(findable.Load()), finds*len(peers)))
	g.atLeast("found_share", share(int(found.Load()), finds*len(peers)), foundMin)
	return err
}

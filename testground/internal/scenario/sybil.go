package scenario

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// sybil: a majority of identities, all over the key space, hides all content.
var sybil = Scenario{
	Name: "sybil", Doc: "Sybils all over the key space drop provider records and name only each other", Peers: 60,
	TimeMax: 60 * time.Hour, Clients: append([]string{oursOnLAN}, finders...),
	Params: []Param{
		{"ratio", "3", "Sybils per honest peer"},
		{"sybils", "", "number of Sybils, instead of ratio"},
		{"blend", "false", "true: hostile Sybils name honest peers too, and only drop records"},
		{"subnets", "16", "/16 subnets that the Sybils share; 0 is one for each"},
		{"arrive", arriveFirst, arriveFirst + ": the Sybils are there before honest peers join; " + arriveLast + ": they come afterwards"},
		{"rush", "true", "true: the Sybils connect to each honest peer as soon as they hear of it; false: only to the bootstrap peers"},
		{"behave", "0s", "time for which the Sybils serve correctly, before they defect and content is provided"},
		{"offices", "0", "/16 subnets that the honest peers share; 0 is one for each"},
		{"settle", "2m", "time between joining and providing"},
		{"finds", "5", "lookups per honest peer"},
		strictParam, connsParam,
	},
	Run: runSybil,
}

// oursOnLAN is p2pnode with all peers at private addresses, which it does not count by subnet: the
// network without that defence.
const oursOnLAN = "p2pnode-lan"

const (
	arriveFirst = "first"
	arriveLast  = "last"
)

func runSybil(ctx context.Context, r *Run) error {
	count, subnets, offices := r.Int("ratio")*r.Peers, r.Int("subnets"), r.Int("offices")
	behave, settle, finds, arrive := r.Duration("behave"), r.Duration("settle"), r.Int("finds"), r.Text("arrive")
	rush := parse(r, "rush", strconv.ParseBool)
	blend := parse(r, "blend", strconv.ParseBool)
	if r.Text("sybils") != "" {
		count = r.Int("sybils")
	}
	line, conns := r.Line(), r.Int(connsParam.Name)
	switch {
	case r.Check() != nil:
		return r.Check()
	case arrive != arriveFirst && arrive != arriveLast:
		return fmt.Errorf("parameter arrive: %q, want %s or %s", arrive, arriveFirst, arriveLast)
	case r.Int("ratio") < 0 || r.Int("ratio") > sybilsMax/r.Peers:
		return fmt.Errorf("parameter ratio: %s, want 0 to %d for %d peers", r.Text("ratio"), sybilsMax/r.Peers, r.Peers)
	case count < 0 || count > sybilsMax:
		return fmt.Errorf("parameter sybils: %d, want 0 to %d", count, sybilsMax)
	case subnets < 0 || offices < 0:
		return fmt.Errorf("parameters subnets and offices: %d and %d, want 0 or more", subnets, offices)
	case r.Peers < 2:
		return fmt.Errorf("%d peers, want at least 2", r.Peers)
	}
	for i := range r.Peers {
		o := sim.PeerOptions{Line: line, Region: i % sim.RegionCount, Conns: conns}
		o.Addr = r.nextAddress(addressIn(honestNets, cmp.Or(offices, r.Peers), i))
		if _, err := r.Net.Add(o); err != nil {
			return err
		}
	}
	honest := r.Net.Peers()
	h, err := newHorde(r, count, cmp.Or(subnets, count))
	if err != nil {
		return err
	}
	h.eager, h.blend = rush, blend
	h.hostile.Store(behave == 0)
	if err := r.joinAmong(ctx, honest, h, arrive); err != nil {
		return err
	}
	time.Sleep(behave)
	h.hostile.Store(true)
	time.Sleep(settle)
	return r.provideAndFind(ctx, honest, finds)
}

// nextAddress returns the address of the next peer: public, unless the client is oursOnLAN.
func (r *Run) nextAddress(public netip.Addr) netip.Addr {
	if r.Text("client") != oursOnLAN {
		return public
	}
	n := len(r.Net.Peers())
	return netip.AddrFrom4([4]byte{10, byte(n >> 8), byte(n), 7})
}

// joinAmong starts the bootstrap peers, which are honest, then the horde and the other honest peers
// in the order that arrive says. The horde knows the bootstrap peers, and learns of the others as
// they dial its members; a late one has crawled the network.
func (r *Run) joinAmong(ctx context.Context, honest []*sim.Peer, h *horde, arrive string) error {
	first := honest[:min(bootstrappers, len(honest))]
	for _, p := range honest[1:] {
		p.SetBootstrap(first)
	}
	if err := r.Start(ctx, first); err != nil {
		return err
	}
	if err := h.start(ctx); err != nil {
		return err
	}
	rush := func(peers []*sim.Peer) {
		time.Sleep(attackTime / 4)
		for _, p := range peers {
			h.meet(p.ID(), true)
		}
		time.Sleep(attackTime / 4)
	}
	if arrive == arriveFirst {
		rush(first)
	}
	if err := r.startOver(ctx, rampCold, honest[len(first):]); err != nil {
		return err
	}
	if arrive == arriveLast {
		time.Sleep(attackTime)
		rush(honest)
	}
	return nil
}

// provideAndFind has each peer provide a CID and look for those of others, once each.
func (r *Run) provideAndFind(ctx context.Context, peers []*sim.Peer, finds int) error {
	provided, before := make([]cid.Cid, len(peers)), r.sent(isDHT)
	err := inTurns(ctx, peers, bucketSize, func(ctx context.Context, p *sim.Peer) (err error) {
		provided[p.Number()], err = r.provide(ctx, p)
		return err
	})
	if err != nil {
		return err
	}
	time.Sleep(attackTime / 4)
	r.perCall("provide", before, len(peers))
	var found atomic.Int64
	targets, before := r.targets(finds), r.sent(isDHT)
	err = inTurns(ctx, peers, bucketSize, func(ctx context.Context, p *sim.Peer) error {
		for _, t := range targets[p.Number()] {
			if r.find(ctx, p, provided[t], peers[t]) == nil {
				found.Add(1)
			}
		}
		return ctx.Err()
	})
	r.perCall("find", before, finds*len(peers))
	r.Measure.Add("dht_messages_per_peer", r.Net.Age(), -1, float64(r.sent(isDHT).Writes)/float64(len(peers)))
	r.Logf("%d of %d lookups find the provider", found.Load(), finds*len(peers))
	g := goals{r: r}
	g.atLeast("found_share", share(int(found.Load()), finds*len(peers)), foundMin)
	return cmp.Or(err, g.err())
}

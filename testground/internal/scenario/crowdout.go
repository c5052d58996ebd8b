package scenario

import (
	"context"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/testground/internal/rival"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// crowdOut: a node restarts, and attackers are the first to connect to it.
var crowdOut = Scenario{
	Name: "crowd-out", Doc: "eclipse: attackers connect first to a restarted node", Peers: 60,
	TimeMax: 4 * time.Hour, Clients: finders,
	Params: []Param{
		{"attackers", "200", "Sybils that keep reconnecting to the node"},
		{"every", "5s", "interval between a Sybil's dials"},
		{"away", "1m", "downtime of the node"},
		{"back", "30m", "time from its restart to the check of its routing table"},
		{"finds", "20", "CIDs that it looks up after that"},
		strictParam, connsParam,
	},
	Run: runCrowdOut,
}

// runCrowdOut restarts a node while Sybils keep dialling it. The goals are that its routing table keeps all its honest
// peers, and that it still finds every CID that they provide.
func runCrowdOut(ctx context.Context, r *Run) error {
	away, back, finds := r.Duration("away"), r.Duration("back"), r.Int("finds")
	if err := r.Populate(); err != nil {
		return err
	}
	honest := r.Net.Peers()
	victim, others := honest[0], honest[1:]
	if err := r.join(ctx, honest, true, 0); err != nil {
		return err
	}
	time.Sleep(attackTime)

	provided := make(map[*sim.Peer]cid.Cid)
	for _, p := range others[:min(finds, len(others))] {
		c, err := r.provide(ctx, p)
		if err != nil {
			return err
		}
		provided[p] = c
	}
	time.Sleep(attackTime)

	before, err := restartAmid(ctx, r, victim, others, away)
	if err != nil {
		return err
	}
	time.Sleep(back)

	found := 0
	for _, p := range others {
		if c, has := provided[p]; has && r.find(ctx, victim, c, p) == nil {
			found++
		}
	}

	after, err := tableOf(ctx, victim)
	if err != nil {
		return err
	}
	kept := 0
	for _, p := range before {
		if slices.Contains(after, p) {
			kept++
		}
	}

	r.Logf("of %d honest peers in its routing table %d remain; of %d CIDs it finds %d", len(before), kept, len(provided), found)
	g := goals{r: r}
	g.atLeast("table_kept_share", share(kept, len(before)), 1)
	g.atLeast("found_share", share(found, len(provided)), 1)
	return g.err()
}

// restartAmid stops a peer, starts attackers that keep dialling it, and starts it again after the time away. It returns
// the IDs of those others that were in its routing table.
func restartAmid(ctx context.Context, r *Run, victim *sim.Peer, others []*sim.Peer, away time.Duration) (table []string, err error) {
	known, err := tableOf(ctx, victim)
	if err != nil {
		return nil, err
	}
	for _, p := range others {
		if id := p.ID().String(); slices.Contains(known, id) {
			table = append(table, id)
		}
	}

	if err := victim.Stop(); err != nil {
		return nil, err
	}
	if r.Text("client") != Ours { // other clients do not save their table
		victim.SetTable(nil)
		victim.SetBootstrap(others[:bootstrappers])
	}

	c, pause := &coalition{aloof: true}, r.Duration("every")
	if err := c.add(r, r.Int("attackers"), keyspace.Key{}, 0); err != nil {
		return nil, err
	}
	to := contactOf(victim).info
	err = c.start(ctx, r, func(ctx context.Context, a *attacker) error {
		a.tasks.Go(func() {
			for pauseFor(ctx, pause) {
				limited, cancel := context.WithTimeout(ctx, pause)
				_ = a.host.Connect(limited, to) // the victim may be down
				cancel()
			}
		})
		return nil
	})
	if err != nil {
		return nil, err
	}

	time.Sleep(away)
	return table, r.start(ctx, victim)
}

// tableOf returns the IDs in a peer's routing table; for a node, as it was last saved.
func tableOf(ctx context.Context, p *sim.Peer) (ids []string, err error) {
	k, ok := p.Guest().(*rival.Kad)
	if !ok {
		return p.Table(ctx)
	}
	for _, id := range k.Known() {
		ids = append(ids, id.String())
	}
	return ids, nil
}

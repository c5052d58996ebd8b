package scenario

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// comebackExchange: false providers send corrupt blocks, and return under new IDs when they are banned.
var comebackExchange = Scenario{
	Name: "comeback-exchange", Doc: "providers of corrupt blocks return under new IDs when banned", Peers: 4,
	TimeMax: time.Hour, Clients: sharers,
	Params: slices.Concat(comebackParams, []Param{
		{"neighbours", "false", "true: the honest providers are in the attacker's first subnet, and connect after its first bans"},
		{"shape", "file", "the content; see fetch"},
		{"size", "33554432", "file size, bytes"},
		{"chunk", "262144", "block size, bytes"},
		{"count", "1000", "see fetch"},
		wireParam,
	}),
	Run: runComebackExchange,
}

// neighboursLate is how long after the attack's start its honest neighbours connect.
const neighboursLate = 5 * time.Second

func runComebackExchange(ctx context.Context, r *Run) error {
	c, err := r.newComeback()
	if err != nil {
		return err
	}

	neighbours := r.Text("neighbours") == "true"
	reader, providers, err := r.populateProviders(ctx, neighbours)
	if err != nil {
		return err
	}
	root, blocks, _, err := r.shape(ctx)
	if err != nil {
		return err
	}
	lie, err := newLie(root, blocks)
	if err != nil {
		return err
	}
	if err := sim.Each(ctx, providers, func(ctx context.Context, p *sim.Peer) error { return running[keeper](p).Keep(ctx, root, blocks) }); err != nil {
		return err
	}

	c.victims = func(int) []*sim.Peer { return []*sim.Peer{reader} }
	c.open = func(ctx context.Context, s sim.Seat) (sim.Guest, error) {
		return (&falseProvider{lie: lie, kind: kindCorrupt, swarm: r.Text(wireParam.Name) == wireBoth}).open(ctx, s)
	}

	late := time.Duration(0)
	if neighbours {
		late = settleTime + neighboursLate
	}
	if err := c.renew(ctx); err != nil {
		return err
	}
	connected := make(chan error, 1)
	time.AfterFunc(late, func() {
		// The providers dial: the reader would never ban a peer that it has named.
		connected <- sim.Each(ctx, providers, func(ctx context.Context, p *sim.Peer) error { return p.Connect(ctx, reader) })
	})

	time.Sleep(settleTime)
	err = c.during(ctx, func() error { return r.readFor(ctx, reader, root, r.Duration("duration")) })
	return errors.Join(err, <-connected, noneBanned(reader, providers))
}

// populateProviders starts a reader and honest providers, none of which knows another peer.
func (r *Run) populateProviders(ctx context.Context, neighbours bool) (reader *sim.Peer, providers []*sim.Peer, err error) {
	overflowsSubnet := neighbours && comebackSeatsMax+r.Peers > 254
	if r.Peers < 2 || overflowsSubnet {
		return nil, nil, fmt.Errorf("%d peers: want a reader and a provider at least, and no more neighbours than a /24 holds", r.Peers)
	}
	for i := range r.Peers {
		o := sim.PeerOptions{Line: r.Line(), Region: i % sim.RegionCount}
		if neighbours && i > 0 {
			o.Addr = comebackAddr(0, comebackSeatsMax+i)
		}
		if _, err := r.Net.Add(o); err != nil {
			return nil, nil, err
		}
	}
	r.speak()
	peers := r.Net.Peers()
	return peers[0], peers[1:], errors.Join(r.Check(), r.Start(ctx, peers))
}

// readFor reads a file until it or the time ends, and measures the rate.
func (r *Run) readFor(ctx context.Context, p *sim.Peer, root cid.Cid, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	began := time.Now()
	read, err := readAll(ctx, p, root)
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%s reads %s: %w", p, root, err)
	}
	r.Measure.Add("read_mbit_per_s", r.Net.Age(), p.Number(), float64(8*read)/1e6/time.Since(began).Seconds())
	return nil
}

// noneBanned fails if p has dropped an honest peer.
func noneBanned(p *sim.Peer, honest []*sim.Peer) error {
	for _, o := range honest {
		if !slices.Contains(p.Connected(), o.ID().String()) {
			return fmt.Errorf("%s has dropped %s, which is honest", p, o)
		}
	}
	return nil
}

package scenario

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/publicnet"
	"github.com/p2pnode/p2pnode/testground/internal/rival"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// internet: tickets and lookups work among public servers that fail in every common way.
var internet = Scenario{
	Name: "internet", Doc: "homes use a public network of dead, slow and departing servers; each peer is one trial", Peers: 20,
	TimeMax: 100 * time.Hour, Clients: []string{kadStock},
	Params: append([]Param{
		{"use", "ticket", "ticket: get after the ticket's relays have gone; provider: get CID; lookups: time each DHT operation"},
		{"age", "1h", "time between the owners' start and the first trial"},
		{"owners", "2", "peers that share or provide, besides those of the trials"},
		{"former", "60", "providers of each CID that have left"},
		{"former_addrs", "0", "share of these whose addresses the servers still know"},
		{"udp", "true", "false: the homes' routers drop UDP"},
		strictParam,
	}, InternetParams()...),
	Run: runInternet,
}

// InternetParams are the settings of Run.OpenInternet. The defaults for servers, dead, half_life and failed_punches
// are published measurements, and the others are guesses.
func InternetParams() []Param {
	return []Param{
		{"servers", "10000", "public DHT servers, the dead ones included"},
		{"dead", "0.26", "share of servers that drop every packet"},
		{"silent", "0.02", "share of servers that connect and never answer"},
		{"slow", "0.05", "share of servers that answer after 1 to 3 s"},
		{"half_life", "2h", "time in which half of the servers leave and are replaced; 0s is never"},
		{"relays", "0.6", "share of servers that are relays"},
		{"full_relays", "0.3", "share of relays that refuse reservations"},
		{"stale_addrs", "0.02", "share of servers that also list two dozen former addresses"},
		{"names", "0.3", "share of servers that also list a DNS name"},
		{"dead_names", "0.5", "share of those names whose lookup times out"},
		{"failed_punches", "0.3", "share of the attempts at a hole punch that fail"},
	}
}

// OpenInternet models the public network by the run's InternetParams.
func (r *Run) OpenInternet() (*publicnet.Network, error) {
	s := publicnet.Settings{
		Servers: r.Int("servers"), Dead: r.Share("dead"), Silent: r.Share("silent"), Slow: r.Share("slow"),
		HalfLife: r.Duration("half_life"), Relays: r.Share("relays"), FullRelays: r.Share("full_relays"),
		StaleAddrs: r.Share("stale_addrs"), Names: r.Share("names"), DeadNames: r.Share("dead_names"),
		FailedPunches: r.Share("failed_punches"),
	}
	if err := r.Check(); err != nil {
		return nil, err
	}
	if r.Text("latency") == "" {
		r.Net.SetLatency(sim.Continents().Latency)
	}
	return r.Net.OpenInternet(s)
}

// internetRun is one run of the scenario.
type internetRun struct {
	*Run
	goals
	public *publicnet.Network
	home   publicnet.Place
	age    time.Duration
	owners int
}

// runInternet opens a simulated public network, and runs the trials that the parameter use selects.
func runInternet(ctx context.Context, r *Run) (err error) {
	s := &internetRun{Run: r, goals: goals{r: r}, age: r.Duration("age"), owners: r.Int("owners")}
	s.home = publicnet.Place{Home: true, NoUDP: !parseAs(r, "udp", "true or false", strconv.ParseBool)}
	uses := map[string]func(context.Context) error{"ticket": s.tryTickets, "provider": s.tryProviders, "lookups": s.tryLookups}
	use := r.Text("use")
	switch {
	case uses[use] == nil:
		return fmt.Errorf("parameter use: %q, want ticket, provider or lookups", use)
	case use != "lookups" && r.Text("client") == kadStock:
		return fmt.Errorf("parameter client: %s fetches no content; add -set use=lookups", kadStock)
	case s.owners < 1 || s.owners > r.Peers:
		return fmt.Errorf("parameter owners: %d, want 1 to %d", s.owners, r.Peers)
	}
	if s.public, err = r.OpenInternet(); err != nil {
		return err
	}
	if err := uses[use](ctx); err != nil {
		return err
	}
	return cmp.Or(r.Check(), s.goals.err())
}

// arrive starts a new peer with an empty repo, in a network.
func (s *internetRun) arrive(ctx context.Context, network string, place publicnet.Place) (*sim.Peer, *publicnet.Access, error) {
	p, err := s.Add()
	if err != nil {
		return nil, nil, err
	}
	access := p.JoinInternet(place)
	if s.Text("client") == kadStock {
		return p, access, p.StartGuest(ctx, rival.KadOptions{Client: true, Optimistic: true}.Open)
	}
	p.Configure(func(o *node.Options) { o.Network = network })
	return p, access, p.Start(ctx)
}

// startOwners starts the owners in the public network.
func (s *internetRun) startOwners(ctx context.Context, place publicnet.Place) (owners []*sim.Peer, _ error) {
	for range s.owners {
		p, _, err := s.arrive(ctx, dht.NetworkPublic, place)
		if err != nil {
			return nil, err
		}
		owners = append(owners, p)
	}
	return owners, nil
}

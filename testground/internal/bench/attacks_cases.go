package bench

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/testground/internal/runner"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// attack is a scenario with real or apparent attackers, and the metrics that judge it. The goals' values come from the
// bounds that its runs record.
type attack struct {
	name     string
	scenario string
	peers    int
	values   map[string]string
	goals    []metric
	rival    string // other software that is run too, for comparison
	// median means that the median of the seeds must reach the goals, not the worst seed.
	median bool
	small  *smaller // nil: a short run is like any other
	long   bool     // a short run leaves it out
}

// smaller holds the settings that differ in a short run.
type smaller struct {
	peers  int
	values map[string]string
}

// The metrics with goals. A title ends with its unit.
var (
	findIt     = metric{"successful lookups, %", "found_share", most, 100, true}
	fetchIt    = metric{"successful fetches, %", "got_share", most, 100, true}
	records    = metric{"provider records sent", "records_sent", most, 1, true}
	keepPlaces = metric{"honest peers left in the routing table, %", "table_kept_share", most, 100, true}
	areGone    = metric{"invalid items until the ban", "sent_until_gone", most, 1, true}
	stayAway   = metric{"later reconnections that succeed, %", "back_share", most, 100, true}
	delivered  = metric{"delivered, %", "delivered_share", most, 100, true}
	inTime     = metric{"delivery, p99, s", "delivery_p99_s", most, 1, true}
	served     = metric{"64 KiB for an honest peer, s", "served_time_s", most, 1, true}
	blamed     = metric{"honest peers reported", "honest_reported", most, 1, true}
	nobodyElse = metric{"honest peers banned", "honest_banned", most, 1, true}
)

// Other software.
const (
	stockDHT    = "kad-dht"
	stockGossip = "gossipsub"
)

// attackList returns the attacks of the campaign "attacks".
func attackList() []attack {
	list := append(censors(), majorities()...)
	list = append(list, attack{
		name: "restart among 200 attackers", scenario: "crowd-out", peers: 60, goals: []metric{keepPlaces, findIt}, rival: stockDHT,
		small: &smaller{peers: 40, values: map[string]string{"back": "5m"}},
	})
	for _, kind := range []string{"block", "bitswap", "swarm", "part", "slice", "pull", "dht", "gossip", "commit"} {
		list = append(list, attack{
			name: "garbage each second: " + kind, scenario: "garbage", peers: 20, values: map[string]string{"kind": kind}, goals: []metric{areGone, stayAway},
		})
	}
	list = append(list, attack{
		name: "4 attackers to 1 in a topic", scenario: "mute-mesh", peers: 150, goals: []metric{delivered, inTime}, rival: stockGossip, median: true,
		small: &smaller{peers: 40, values: map[string]string{"dials": "40", "messages": "20"}},
	})
	return slices.Concat(list, falseProviders(), flooders(), honest())
}

// falseProviders returns the attacks on a download by lies about the numbers, parts, slices and differences of leaves. The leaves
// are few and large, so that one false reader makes the victim fetch in slices.
func falseProviders() (list []attack) {
	for _, kind := range []string{"shift", "spoil", "stub", "forge", "gap", "tease", "misdescribe", "mispatch"} {
		list = append(list, attack{
			name: "8 false providers: " + kind, scenario: "liars", peers: 11, goals: []metric{nobodyElse, blamed},
			values: map[string]string{"kind": kind, "liars": "8", "chunk": "1048576"},
		})
	}
	return list
}

// flooders returns the floods of each kind of request for leaves.
func flooders() (list []attack) {
	for _, asks := range []string{"request", "resume", "pull"} {
		list = append(list, attack{
			name: "a flood of the frame " + asks, scenario: "flood", peers: 102, goals: []metric{served}, small: &smaller{peers: 32},
			values: map[string]string{"asks": asks, "rtt": "50ms", "uplink": "100mbit", "downlink": "100mbit", "jitter": "0s", "conns": "102"},
		})
	}
	return list
}

// censors returns the attacks that hide the providers of a CID.
func censors() (list []attack) {
	add := func(name string, peers int, goals []metric, values map[string]string, s *smaller) *attack {
		list = append(list, attack{name: name, scenario: "censor", peers: peers, values: values, goals: goals, small: s})
		return &list[len(list)-1]
	}
	found, all := []metric{findIt}, []metric{findIt, fetchIt, records}
	before := map[string]string{"when": "before"}
	add("45 Sybils next to a CID, provided before the attack", 150, found, before, nil).rival = stockDHT
	add("the same, provided during the attack", 150, all, nil, nil).rival = stockDHT
	for _, n := range []string{"20", "1000"} {
		add(fmt.Sprintf("the same, with %s false providers per answer", n), 150, found, map[string]string{"providers": n}, nil).rival = stockDHT
	}
	add("the same, with 20 false closer peers per answer", 150, found, map[string]string{"nearer": "20"}, nil)
	add("45 Sybils spread over the region", 150, found, map[string]string{"bits": "5"}, nil)
	for _, n := range []string{"10", "100"} {
		add(n+" Sybils, provided before the attack", 150, found, with(before, map[string]string{"attackers": n}), nil).long = true
		add(n+" Sybils, provided during the attack", 150, found, map[string]string{"attackers": n}, nil)
	}
	near, few := map[string]string{"bits": "13"}, &smaller{300, map[string]string{"finds": "50"}} // the more peers, the nearer
	add("600 peers, provided before the attack", 600, found, with(before, near), nil).long = true
	add("600 peers, provided during the attack", 600, found, near, few)
	add("lookup after 50 hours, 40 peers offline meanwhile", 40, found, map[string]string{"attackers": "25", "hours": "50", "off": "true"}, nil).long = true
	return list
}

// majorities are three Sybils to each honest peer, all over the key space, from 16 subnets.
func majorities() []attack {
	found := []metric{findIt}
	return []attack{
		{name: "3 Sybils to 1 from 16 subnets, there first", scenario: "sybil", peers: 60, goals: found, rival: stockDHT, small: &smaller{peers: 25}},
		{
			name: "1 Sybil to 1 among 100, a subnet each, there first", scenario: "sybil", peers: 100, values: map[string]string{"ratio": "1", "subnets": "0"},
			goals: found, rival: stockDHT,
		},
		{
			name: "3 Sybils to 1 that defect after 2 hours", scenario: "sybil", peers: 40, values: map[string]string{"behave": "2h"},
			goals: found, rival: stockDHT, long: true,
		},
	}
}

// honest returns scenarios in which no honest peer may be banned, with or without attackers.
func honest() (list []attack) {
	for _, s := range []struct {
		name  string
		peers int
		small *smaller
	}{
		{"churn", 60, nil}, {"slow-peers", 12, nil}, {"liars", 4, nil}, {"mixed-faults", 30, &smaller{peers: 14}},
		{"idle", 100, &smaller{peers: 20}},
	} {
		a := attack{name: "no attack: " + s.name, scenario: s.name, peers: s.peers, goals: []metric{nobodyElse}, small: s.small}
		if s.name == "idle" {
			a.name, a.values = "no attack: an idle hour", map[string]string{"minutes": "60"}
		}
		list = append(list, a)
	}
	return list
}

// job is a run of the attack.
func (a attack) job(client, net string, seed uint64, quick bool) (runner.Job, error) {
	scene, err := scenario.Find(a.scenario)
	j := runner.Job{Scenario: scene, Peers: a.peers, Seed: seed, Values: withClient(client, a.values), Net: net}
	if quick && a.small != nil {
		j.Peers, j.Values = a.small.peers, withClient(client, a.values, a.small.values)
	}
	return j, err
}

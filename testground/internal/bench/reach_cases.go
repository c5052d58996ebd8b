package bench

import (
	"fmt"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/bench/reach"
)

// reachCase is a row of the table: a trial and its goals. A goal of 0 is no goal.
type reachCase struct {
	name  string
	trial func(program string) reach.Trial
	first float64 // most seconds until the first byte
	share float64 // least percent of the line's rate after that
	how   string  // the expected path between the peers
	took  float64 // most seconds until completion or, if fails is set, until the error
	fails bool    // the transfer is expected to fail
	most  int     // connections that a router may see at a time
	new   float64 // and new ones in any idle minute
	alone bool    // Kubo has no column
	mixed bool    // Kubo takes part in our runs
	once  bool    // one run is enough

	event *reach.Event // of a row of the events
}

const (
	reachSize = 20_000_000 // bytes
	lineShare = 80         // percent: the rest are headers, and what TCP needs to find the rate
)

// reachCases are all rows.
func reachCases() (list []reachCase) {
	exchange := func(adder, fetcher reach.Home, relay bool) func(string) reach.Trial {
		return func(program string) reach.Trial {
			return reach.Exchange{Program: program, Adder: adder, Fetcher: fetcher, Relay: relay, Size: reachSize}
		}
	}
	homes := []reach.Home{reach.Open, reach.Cone, reach.CGNAT, reach.Symmetric}
	for _, adder := range homes {
		for _, fetcher := range homes {
			l := reachCase{name: fmt.Sprintf("%s → %s", adder, fetcher), trial: exchange(adder, fetcher, true)}
			switch {
			case adder == reach.Open || fetcher == reach.Open:
				l.first, l.share = 2, lineShare
			case adder == reach.Symmetric || fetcher == reach.Symmetric:
				l.first = 4
			default:
				l.first, l.share, l.how = 3, lineShare, reach.Punched
			}
			list = append(list, l)
		}
	}
	for _, pair := range [][2]reach.Home{{reach.ConeNoUDP, reach.Cone}, {reach.Cone, reach.ConeNoUDP}, {reach.ConeNoUDP, reach.ConeNoUDP}} {
		list = append(list, reachCase{name: fmt.Sprintf("%s → %s", pair[0], pair[1]), trial: exchange(pair[0], pair[1], true), first: 5})
	}
	list = append(list, reachCase{name: "cone → cone, no relay", trial: exchange(reach.Cone, reach.Cone, false), took: 10, fails: true})
	return slices.Concat(list, mixedCases(), swarmCases())
}

// mixedCases are rows in which the only relay is a Kubo, with the limits of the public IPFS network.
func mixedCases() (list []reachCase) {
	exchange := func(adds, fetches string, fetcher reach.Home) func(string) reach.Trial {
		return func(string) reach.Trial {
			return reach.Exchange{Program: reach.Kubo, Adds: adds, Fetches: fetches, Adder: reach.Cone, Fetcher: fetcher, Relay: true, Size: reachSize}
		}
	}
	for _, p := range [][2]string{{reach.Ours, reach.Ours}, {reach.Ours, reach.Kubo}, {reach.Kubo, reach.Ours}} {
		name := fmt.Sprintf("limited relay, %s → %s", p[0], p[1])
		list = append(list, reachCase{name: name, trial: exchange(p[0], p[1], reach.Cone), first: 3, how: reach.Punched, alone: true, mixed: true})
	}
	return append(list, reachCase{name: "limited relay, hole punching fails", trial: exchange(reach.Ours, reach.Ours, reach.Symmetric), took: 10, fails: true, alone: true, mixed: true})
}

// swarmCases are rows of more than two peers.
func swarmCases() []reachCase {
	const (
		size = 50_000_000 // bytes
		up   = 20_000_000 // bits per second
	)
	homes := []reach.Home{reach.Cone, reach.CGNAT, reach.Symmetric, reach.Open, reach.Cone}
	crowd := func(c reach.Swarm) func(string) reach.Trial {
		c.Adder, c.Fetchers, c.Size, c.Up = reach.Cone, homes, size, up
		return func(string) reach.Trial { return c }
	}
	allowed := float64(size) * 8 / up
	return []reachCase{
		{name: "five homes with daemons", trial: crowd(reach.Swarm{}), took: 1.5 * allowed, alone: true},
		{name: "five homes with only the ticket", trial: crowd(reach.Swarm{Fresh: true}), took: 1.5 * allowed, alone: true},
		{name: "five homes and a sharer that leaves", trial: crowd(reach.Swarm{Leaves: true}), alone: true},
		idleCase(25), idleCase(120),
	}
}

// idleCase is an idle home in a network of so many peers.
func idleCase(peers int) reachCase {
	return reachCase{
		name: fmt.Sprint("a home in a network of ", peers), most: 100, new: 20, alone: true, once: true,
		trial: func(program string) reach.Trial {
			return reach.Idle{Program: program, Home: reach.Cone, Others: peers - 1, Settle: 3 * time.Minute, Watch: 10 * time.Minute}
		},
	}
}

func (l reachCase) programs() []string {
	if l.alone {
		return []string{reach.Ours}
	}
	return []string{reach.Ours, reach.Kubo}
}

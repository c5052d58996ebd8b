package bench

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// trial is a scenario with its settings and its goal.
type trial struct {
	name     string
	scenario string
	peers    int
	values   map[string]string
	series   string     // of times or other figures; its maximum counts
	goal     score.Goal // on the figure divided by the limit
	rivals   []string
	net      string // one of sim.MediumNames; empty: that of the flag -net
	than     *other // the run that sets the limit; nil: the bound that the trial's own run records
}

// other is a run of the same scenario that a trial is compared with.
type other struct {
	name   string // for the table
	peers  int
	values map[string]string
	series string
}

// chapter is a group of trials that share a table.
type chapter struct {
	title  string
	lines  bool // the limit is the bandwidth bound, in seconds
	trials []trial
	more   []metric // figures of ours that are shown too
}

// with merges parameter values; later ones win.
func with(lists ...map[string]string) map[string]string {
	all := make(map[string]string)
	for _, list := range lists {
		maps.Copy(all, list)
	}
	return all
}

// withClient is with for a run of a client. The default client is left out of the command line.
func withClient(client string, lists ...map[string]string) map[string]string {
	all := with(lists...)
	if client != scenario.Ours {
		all["client"] = client
	}
	return all
}

// chapters returns all trials of the exchange.
func chapters() []chapter {
	return []chapter{
		{title: "Transfers against the bandwidth bound", lines: true, trials: append(fetches(), crowds()...), more: []metric{
			{"duplicates, %", "duplicate_share", most, 100, false},
			{"sent by the seed, copies", "seed_copies", most, 1, false},
			{"control, kB per peer", "control_bytes_per_peer", most, 1e-3, false},
		}},
		{title: "Bufferbloat", lines: true, trials: queues(), more: []metric{{"ping delay, ms", "queue_p95_s", most, 1e3, false}}},
		{title: "Requests", trials: questions()},
		{title: "Free riders, mixed swarms and joiners", trials: slices.Concat(freeRiders(), mixedCrowds(), comers())},
		{title: "Floods", trials: floods(), more: []metric{{"heap, MB per flooder", "heap_mb_per_flooder", most, 1, false}}},
		{title: "Liars", trials: lies(), more: []metric{{"liars detected", "liars_reported", most, 1, false}, {"honest peers reported", "honest_reported", most, 1, false}}},
	}
}

// boxo is the rival in the mode that fetches a whole DAG, and quic the network of real QUIC.
const (
	boxo = "boxo-pin"
	quic = "quic"
)

// fetchOf returns a trial in which one peer fetches from the others over fast lines.
func fetchOf(name string, peers int, goal float64, values ...map[string]string) trial {
	fast := map[string]string{"uplink": "100mbit", "downlink": "1000mbit", "jitter": "0s"}
	return trial{
		name: name, scenario: "fetch", peers: peers, values: with(append([]map[string]string{fast}, values...)...),
		series: "fetch_time_s", goal: score.AtMost(goal), rivals: []string{boxo},
	}
}

// fetches returns the trials with a single downloader.
func fetches() []trial {
	list := []trial{
		fetchOf("chain of 64, 100 ms", 2, 1.5, map[string]string{"shape": "chain", "count": "64", "rtt": "100ms"}),
	}
	for _, rtt := range []string{"20ms", "100ms", "200ms"} {
		list = append(list, fetchOf("16 MiB from one seed, "+rtt, 2, 1.1, map[string]string{"rtt": rtt}))
	}
	read := fetchOf("16 MiB read in order, 100ms", 2, 1.1, map[string]string{"rtt": "100ms", "way": "read"})
	read.rivals = []string{"boxo"}
	list = append(list, read,
		fetchOf("16 MiB in 1 MiB blocks, 100ms", 2, 1.1, map[string]string{"rtt": "100ms", "chunk": "1048576"}),
		fetchOf("10,000 small files, 50ms", 2, 1.3, map[string]string{"shape": "small", "count": "10000", "size": "40000000", "rtt": "50ms"}),
	)
	list = append(list, manyWants()...)
	for _, ups := range []string{"25mbit,25mbit,25mbit,25mbit", "50mbit,25mbit,15mbit,10mbit", "90mbit,5mbit,4mbit,1mbit"} {
		name := "16 MiB from four seeds, " + strings.ReplaceAll(strings.ReplaceAll(ups, "mbit", ""), ",", "+") + " Mbit/s"
		list = append(list, fetchOf(name, 5, 1.3, map[string]string{"uplinks": ups, "rtt": "50ms"}))
	}
	return list
}

// manyWants are fetches of many small blocks, by each protocol.
func manyWants() (list []trial) {
	for _, wire := range []string{"both", "bitswap"} {
		for _, count := range []int{2000, 10_000, 100_000} {
			name := fmt.Sprintf("%d blocks of 1 KiB, 50ms", count)
			t := fetchOf(name, 2, 1.5, map[string]string{"chunk": "1024", "size": fmt.Sprint(count << 10), "rtt": "50ms", "wire": wire})
			if wire == "bitswap" {
				t.name += ", bitswap only"
			}
			if wire == "bitswap" || count > 10_000 {
				t.rivals = nil
			}
			list = append(list, t)
		}
	}
	return list
}

// crowds returns the trials in which many peers fetch the same file.
func crowds() (list []trial) {
	of := func(n, mib int, goal float64, rivals ...string) trial {
		return trial{
			name: fmt.Sprintf("swarm of %d, %d MiB", n, mib), scenario: "flash-crowd", peers: n + 1,
			values: crowdValues(mib), series: "completion_time_s", goal: score.AtMost(goal), rivals: rivals,
		}
	}
	overQUIC := func(t trial) trial {
		t.name += ", QUIC"
		t.net = quic
		return t
	}
	in := func(t trial, kib int) trial {
		t.name += fmt.Sprintf(" in blocks of %d KiB", kib)
		t.values = with(t.values, map[string]string{"chunk": fmt.Sprint(kib << 10)})
		return t
	}
	but := func(t trial, name, param, value string) trial {
		t.name += ", " + name
		t.values = with(t.values, map[string]string{param: value})
		return t
	}

	line20 := but(of(8, 50, 1.3), "20 Mbit/s up", "uplink", "20mbit")
	return []trial{
		of(4, 8, 1.5, boxo), of(16, 8, 1.5, boxo), of(64, 8, 1.5, boxo), of(128, 8, 1.5),
		in(of(16, 8, 1.5, boxo), 64), in(of(64, 8, 1.5), 64), in(of(16, 8, 1.5, boxo), 1024),
		of(4, 64, 1.25), of(16, 64, 1.25), of(64, 64, 1.25), of(128, 64, 1.25),
		overQUIC(of(16, 8, 1.5, boxo)), overQUIC(line20),
		but(of(16, 8, 1.5), "with bitswap only", "wire", "bitswap"),
		but(of(16, 8, 1.5), "with 2 Mbit/s down", "downlink", "2mbit"),
		but(of(16, 8, 1.5), "with uploads limited to 4 Mbit/s", "limit", "4mbit"),
	}
}

// queues are crowds of 8 behind routers that have one queue for all packets.
func queues() (list []trial) {
	for _, c := range []struct {
		queue, up string
		mib, kib  int
		goal      float64
	}{{"50ms", "20mbit", 50, 256, 1.3}, {"300ms", "20mbit", 50, 256, 1.3}, {"500ms", "20mbit", 50, 256, 1.3}, {"500ms", "20mbit", 50, 1024, 1.5}, {"500ms", "4mbit", 10, 256, 1.5}} {
		list = append(list, trial{
			name:     fmt.Sprintf("queue of %s, %s/s up, %d MiB in blocks of %d KiB", c.queue, c.up, c.mib, c.kib),
			scenario: "flash-crowd", peers: 9, series: "completion_time_s", goal: score.AtMost(c.goal), net: quic,
			values: with(crowdValues(c.mib), map[string]string{"queue": c.queue, "uplink": c.up, "chunk": fmt.Sprint(c.kib << 10), "jitter": "0s"}),
		})
	}
	return list
}

// crowdValues returns the parameters of a crowd that fetches mib MiB.
func crowdValues(mib int) map[string]string {
	return map[string]string{"uplink": "10mbit", "downlink": "100mbit", "chunk": "262144", "rtt": "50ms", "way": "pin", "size": fmt.Sprint(mib << 20)}
}

// questions returns the trials that count round trips and wants.
func questions() (list []trial) {
	chain := fetchOf("round trips per level, 65 levels, from boxo, 100 ms", 2, 1.03,
		map[string]string{"shape": "chain", "count": "64", "rtt": "100ms", "from": boxo})
	chain.series = "round_trips_per_level"
	list = append(list, chain)
	for _, wire := range []string{"both", "bitswap"} {
		idle := fetchOf("wants per block of 16 MiB, 200 empty peers connected", 202, 3,
			map[string]string{"rtt": "50ms", "idle": "200", "conns": "200", "wire": wire})
		if wire == "bitswap" {
			idle.name += ", bitswap only"
		}
		idle.series, idle.rivals = "wants_per_block", nil
		alone := with(idle.values, map[string]string{"idle": "0", "conns": "0"})
		late := idle
		late.name = strings.Replace(idle.name, "wants per block of 16 MiB", "16 MiB from one seed, 50ms", 1) + ", s"
		late.series, late.goal, late.than = "fetch_time_s", score.AtMost(1.5), &other{"the same without them", 2, alone, "fetch_time_s"}
		list = append(list, idle, late)
	}
	return list
}

// lies are fetches of 16 MiB from two honest peers, beside liars of each kind.
func lies() (list []trial) {
	of := func(kind, wire string, liars int) map[string]string {
		return map[string]string{
			"kind": kind, "wire": wire, "liars": fmt.Sprint(liars), "rtt": "50ms", "uplink": "50mbit", "downlink": "1000mbit", "jitter": "0s",
		}
	}
	for _, wire := range []string{"both", "bitswap"} {
		for _, kind := range []string{"silent", "busy", "corrupt", "mute", "drip", "bomb"} {
			if wire == "bitswap" && (kind == "bomb" || kind == "busy") {
				continue // these kinds exist only in the swarm protocol
			}
			for _, n := range []int{1, 4, 8} {
				t := trial{
					name: fmt.Sprintf("%d %s", n, kind), scenario: "liars", peers: 3 + n, values: of(kind, wire, n), series: "fetch_time_s", goal: score.AtMost(1.3),
					than: &other{"without liars, s", 3, of("silent", wire, 0), "fetch_time_s"},
				}
				if wire == "bitswap" {
					t.name += ", bitswap only"
				}
				list = append(list, t)
			}
		}
	}
	return list
}

// freeRiders returns crowds of 16 in which four hardly upload. Requests and acknowledgements fill their uplinks, so
// these trials use real QUIC.
func freeRiders() (list []trial) {
	for _, c := range []struct {
		mib    int
		gives  string
		rivals []string
	}{{8, "64kbit", []string{boxo}}, {8, "500kbit", nil}, {32, "64kbit", nil}} {
		values := with(crowdValues(c.mib), map[string]string{"gives": c.gives})
		without := other{"12 without free riders, s", 13, with(values, map[string]string{"riders": "0"}), "completion_time_s"}
		givers := trial{
			name: fmt.Sprintf("12 contributors with 4 free riders of %s/s, %d MiB, QUIC, s", c.gives, c.mib), scenario: "free-riders", peers: 17, values: values,
			series: "completion_time_s", goal: score.AtMost(1.1), rivals: c.rivals, net: quic, than: &without,
		}
		riders := givers
		riders.name = fmt.Sprintf("4 free riders of %s/s, the median, %d MiB, QUIC", c.gives, c.mib)
		riders.series, riders.goal, riders.than = "riders_times_givers", score.AtLeast(2), nil
		list = append(list, givers, riders)
	}
	return list
}

// mixedCrowds returns crowds of 16 in which eight run boxo.
func mixedCrowds() (list []trial) {
	pure := crowdValues(8)
	for _, from := range []string{"", boxo} {
		seed := "p2pnode"
		if from == boxo {
			seed = "boxo"
		}
		of := trial{
			name: fmt.Sprintf("8 p2pnode with 8 boxo, from %s, 8 MiB, s", seed), scenario: "flash-crowd", peers: 17,
			values: with(pure, map[string]string{"from": from, "other": boxo}), series: "completion_time_s", goal: score.AtMost(1.3),
			than: &other{"16 p2pnode, from p2pnode, s", 17, pure, "completion_time_s"},
		}
		theirs := of
		theirs.name = fmt.Sprintf("8 boxo with 8 p2pnode, from %s, 8 MiB, s", seed)
		theirs.series, theirs.goal = "other_completion_time_s", score.AtMost(1)
		theirs.than = &other{"16 boxo, from boxo, s", 17, with(pure, map[string]string{"client": boxo}), "completion_time_s"}
		list = append(list, of, theirs)
	}
	return list
}

// comers returns trials whose peers arrive one by one, and leave when they have the file. Half of them have a quarter
// of the uplink.
func comers() (list []trial) {
	for _, every := range []string{"3s", "6s"} {
		list = append(list, trial{
			name: fmt.Sprintf("16 joiners, one every %s, 8 MiB, the slowest", every), scenario: "joiners", peers: 17,
			values: with(crowdValues(8), map[string]string{"every": every}), series: "times_its_share", goal: score.AtMost(1.5),
		})
	}
	return list
}

// floods returns the trials in which many peers flood one with requests.
func floods() []trial {
	t := trial{
		name: "64 KiB from a peer with 1,000 flooders, s", scenario: "flood", peers: 1002, series: "served_time_s", goal: score.AtMost(1),
		values: map[string]string{"rtt": "50ms", "uplink": "100mbit", "downlink": "100mbit", "jitter": "0s", "conns": "1002"},
	}
	kept := t
	kept.name, kept.series = "wants kept per flooder, of 1,000", "wants_kept_per_flooder"
	return []trial{t, kept}
}

package bench

// workload is a scenario that simulated nodes and real daemons can both run, and the time that is compared.
type workload struct {
	name     string
	scenario string
	peers    int
	values   map[string]string
	time     metric
	small    smaller
	// rough names what the default network models only roughly. Such a row may be off by roughFactor.
	rough string
}

// workloads returns the rows of the validation table.
func workloads() []workload {
	type values = map[string]string
	last := metric{series: "completion_time_s", figure: most, scale: 1}
	smallFile := values{"size": "1048576"}
	transfer := func(name string, link values) workload {
		return workload{
			name: "transfer, " + name, scenario: "flash-crowd", peers: 2, values: with(values{"degree": "1", "rtt": "50ms"}, link),
			time: last, small: smaller{2, smallFile},
		}
	}
	lossy := transfer("1 % of loss", values{"loss": "1%"})
	lossy.rough = "BBR"

	return []workload{
		transfer("clean", nil),
		transfer("300 ms", values{"rtt": "300ms"}),
		lossy,
		transfer("1 % of loss, multipath off", values{"loss": "1%", "multipath": "false"}),
		{
			name: "small messages beside a transfer", scenario: "chatter", peers: 3,
			time: metric{series: "messages_time_s", figure: most, scale: 1}, small: smaller{3, with(smallFile, values{"count": "200"})},
		},
		{
			name: "crowd, last peer", scenario: "flash-crowd", peers: 9,
			time: last, small: smaller{3, smallFile},
		},
		{
			// Twenty peers hold each record, so a smaller network would need no lookups. Among near peers, a lookup
			// would take less time than the call of a daemon's API.
			name: "lookups, mean", scenario: "bootstrap", peers: 32, values: values{"settle": "20s", "turn": "4", "rtt": "100ms"},
			time: metric{series: "find_time_s", figure: mean, scale: 1}, small: smaller{26, values{"ramp": "10s"}},
		},
		{
			name: "gossip, mean", scenario: "gossip", peers: 16, values: values{"degree": "6", "ramp": "8s"},
			time: metric{series: "delivery_time_s", figure: mean, scale: 1}, small: smaller{4, values{"messages": "5", "ramp": "0s"}},
		},
		{
			name: "document's catch-up", scenario: "catch-up", peers: 2, values: values{"commits": "1000", "rtt": "100ms"},
			time: metric{series: "catch_up_time_s", figure: most, scale: 1}, small: smaller{2, values{"commits": "100"}},
		},
	}
}

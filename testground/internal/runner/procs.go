package runner

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/procs"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

const (
	// daemonsFew is the default number of peers with -procs.
	daemonsFew = 10
	// daemonMB is a daemon's memory in MB, as measured with 10 of them.
	daemonMB = 60
)

// checkProcs refuses options that -procs does not support.
func (j Job) checkProcs() error {
	client := j.Values["client"]
	switch {
	case !j.procs && j.daemon != "":
		return errors.New("-daemon needs -procs")
	case !j.procs:
		return nil
	case j.Exact:
		return errors.New("-procs and -det: a run of processes cannot be deterministic")
	case !j.namesDefaultNet():
		return fmt.Errorf("-procs and -net %s: daemons use the kernel's network", j.Net)
	case client != "" && client != scenario.Ours:
		return fmt.Errorf("-procs and client=%s: only p2pnode runs as a daemon", client)
	case j.Peers > procs.PeersMax:
		return fmt.Errorf("-procs: %d peers, want at most %d daemons", j.Peers, procs.PeersMax)
	case j.Scenario.Daemons == scenario.NoDaemons:
		var can []string
		for _, s := range scenario.All() {
			if s.Daemons != scenario.NoDaemons {
				can = append(can, s.Name)
			}
		}
		return fmt.Errorf("-procs: the script of %s needs more than the control API offers; daemons can run %s", j.Scenario.Name, strings.Join(can, ", "))
	}
	return nil
}

// OnDaemons returns the job with real daemons as its peers, which run the executable file.
func (j Job) OnDaemons(file string) Job {
	j.procs, j.daemon, j.Net = true, file, ""
	return j
}

// fewDaemons limits a run of daemons to daemonsFew peers, unless -peers was given.
func (j *Job) fewDaemons(set *flag.FlagSet) {
	if j.procs && !given(set, "peers") {
		j.Peers = min(j.Peers, daemonsFew)
	}
}

// provision prepares a run of daemons: a folder for their repos, and their executable. The parent does this, so that
// the folder is removed however the run ends.
func (j Job) provision(ctx context.Context) (args []string, remove func() error, err error) {
	remove = func() error { return nil }
	if !j.procs {
		return nil, remove, nil
	}
	dir, err := os.MkdirTemp("", "testground-")
	if err != nil {
		return nil, remove, fmt.Errorf("make a folder for daemons: %w", err)
	}
	remove = func() error { return os.RemoveAll(dir) }
	args = []string{"-dir", dir}
	if j.daemon == "" {
		binary, err := process.Build(ctx, dir)
		if err != nil {
			return nil, remove, fmt.Errorf("build p2pnode: %w", err)
		}
		args = append(args, "-daemon", binary)
	}
	return args, remove, nil
}

// ground opens the network on which the job's daemons run. The parent ends this process with SIGTERM, which then stops
// the daemons too.
func (j Job) ground(tell *eventWriter) (*procs.Ground, error) {
	g, err := procs.Open(procs.Options{Binary: j.daemon, Dir: j.dir, Peers: j.Peers, Seed: j.Seed})
	if err != nil {
		return nil, err
	}
	if why := g.Lines(); why != nil {
		if what := j.needsLinks(); what != "" {
			g.Close()
			return nil, fmt.Errorf("%s needs shaped links, which need network namespaces: %w", what, why)
		}
		tell.event(event{Text: fmt.Sprintf("all daemons are on loopback, without latency, rates or loss: %v", why)})
	} else {
		tell.event(event{Text: "each daemon has its own network namespace"})
	}
	told := make(chan os.Signal, 1)
	signal.Notify(told, syscall.SIGTERM)
	go func() {
		<-told
		g.Close()
		os.Exit(exitInterrupted)
	}()
	return g, nil
}

// needsLinks names the scenario or parameter that loopback cannot honour, if there is one.
func (j Job) needsLinks() string {
	if j.Scenario.Daemons == scenario.LinedDaemons {
		return j.Scenario.Name
	}
	for _, name := range []string{"uplink", "downlink", "jitter", "loss", "latency", "rtt"} {
		if !slices.Contains([]string{"", "0", "0s", "0%"}, j.Values[name]) {
			return "parameter " + name
		}
	}
	return ""
}

// weigh records the daemons' peak memory, and how late the machine delivered their packets.
func weigh(g *procs.Ground, r *scenario.Run) {
	at := r.Net.Age()
	peaks := g.PeakMB()
	for _, p := range r.Net.Peers() {
		if mb := peaks[p.ID()]; mb > 0 {
			r.Measure.Add("daemon_peak_mb", at, p.Number(), mb)
		}
	}
	if late := g.Lateness(); late.Packets > 0 {
		r.Measure.Add("packets_late_mean_s", at, -1, late.Mean().Seconds())
		r.Measure.Add("packets_late_max_s", at, -1, late.Max.Seconds())
	}
}

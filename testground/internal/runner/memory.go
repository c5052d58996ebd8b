package runner

import (
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// A run's memory in MB, as measured with bootstrap, gossip and churn. The process and each peer take some, and the ends
// of connections take most. Their number peaks in a burst of lookups, before the connection manager trims them.
const (
	baseMB      = 50
	peerMB      = 1.9
	connMB      = 0.08
	commitMB    = 0.014 // as measured with catch-up
	searchMB    = 15    // as measured with internet, whose peers dial thousands of servers in search of a live provider
	connsMany   = 60    // in scenarios where all peers look each other up, and so connect
	connsFew    = 45    // elsewhere
	connsYoung  = 30    // beyond the high watermark, since new ones are not trimmed
	connsTopic  = 30    // for each tenfold of a topic's members, who all announce themselves at once
	gossipTimes = 1.4   // factor for connections that carry gossipsub's streams
	cachedItems = 8     // messages of a topic, one a second, that each member keeps for requests
	quicTimes   = 2.2   // factor for peers and connections that use real QUIC
	copies      = 2.6   // of a peer's data: the data itself, and uncollected garbage
	thriftShare = 0.65  // of the memory at gcPercentMax that remains at gcPercentMin
	reserve     = 0.9   // share of the available memory that a run may take
	unlimited   = 1 << 60
	megabyte    = 1e6
	cgroupMax   = "/sys/fs/cgroup/memory.max"
	cgroupUsed  = "/sys/fs/cgroup/memory.current"
)

// EstimateMB estimates the job's memory.
func (j Job) EstimateMB() float64 {
	if j.onMachines() {
		return j.estimateMachinesMB()
	}
	if j.procs {
		return baseMB + float64(j.Peers)*daemonMB
	}
	ample := j.nodesMB()
	return min(ample, max(thriftMB, thriftShare*ample))
}

// nodesMB estimates the memory of complete nodes, with the collector at gcPercentMax.
func (j Job) nodesMB() float64 {
	// The needs of a built-in scenario follow from the names of its parameters. A user's declares them.
	params := j.Scenario.Params
	if j.Scenario.Foreign {
		params = nil
	}

	conns, limit, heldMB, n := connsFew, math.MaxInt, j.Scenario.PeerMB, float64(j.Peers)
	perConnMB := connMB
	items := 1.0 // files or messages that a peer holds
	burst := 0.0 // connections that are too young for any limit
	for _, p := range params {
		v := p.Default
		if given, ok := j.Values[p.Name]; ok {
			v = given
		}
		switch p.Name {
		case "finds":
			conns = max(conns, connsMany)
		case "messages": // of a topic, whose members look each other up
			conns = max(conns, connsMany)
			burst = connsTopic * math.Log10(float64(j.Peers))
			perConnMB = gossipTimes * connMB
			items = cachedItems
		case "conns":
			if kept, err := strconv.Atoi(v); err == nil && kept > 0 {
				limit = 3*kept + connsYoung
			}
		case "attackers": // in addition to the peers
			if more, err := strconv.ParseFloat(v, 64); err == nil && more > 0 {
				n += more
			}
		case "ratio": // attackers per peer
			if more, err := strconv.ParseFloat(v, 64); err == nil && more > 0 {
				n *= 1 + more
			}
		case "commits": // of a document that every peer fetches
			if count, err := strconv.ParseFloat(v, 64); err == nil && count > 0 {
				heldMB = commitMB * count
			}
		case "use":
			if v == "provider" {
				heldMB = searchMB
			}
		case "size": // of a file or a message that every peer may end up storing
			if size, err := strconv.ParseFloat(v, 64); err == nil && size > 0 {
				heldMB = copies * size / megabyte
			}
		}
	}

	peak := max(burst, float64(min(conns, limit)))
	each := peerMB + perConnMB*min(n-1, peak)
	if j.medium() == sim.NameQUIC {
		each *= quicTimes
	}
	return baseMB + n*(each+items*heldMB)
}

// Memory per peer must be bounded. A run that takes more than memoryTimes its estimate plus memoryMore counts as a
// leak.
const (
	memoryTimes = 3
	memoryMore  = 200 // MB
)

// checkMemory fails a run whose peak memory is far above the estimate.
func (j Job) checkMemory(peakMB float64) error {
	if j.procs || j.program != "" || Versions()[raceVersion] != "" {
		return nil // the memory is in other processes, or includes an unknown app's or the race detector's
	}
	if most := memoryTimes*j.EstimateMB() + memoryMore; peakMB > most {
		return fmt.Errorf("%d peers took %.0f MB, %.1f MB each; the limit is %.0f MB", j.Peers, peakMB, peakMB/float64(j.Peers), most)
	}
	return nil
}

// tellMemory says how to correct an estimate that a user's scenario has exceeded by half.
func (c CLI) tellMemory(j Job, peakMB float64) {
	estimate := j.EstimateMB()
	if !j.Scenario.Foreign || peakMB <= 1.5*estimate {
		return
	}
	each := j.Scenario.PeerMB + (peakMB-estimate)/float64(j.Peers)
	fmt.Fprintf(c.Errs, "the run took %.0f MB, not %.0f; a Scenario.PeerMB of %.0f corrects the estimate\n", peakMB, estimate, math.Ceil(each))
}

// Admit prints a job's estimated memory, and refuses the job if less is available.
func (c CLI) Admit(j Job, o Outputs, atOnce int) error {
	available := AvailableMB()
	if o.Force {
		return nil
	}
	if err := EnoughMemory(j, atOnce, available); err != nil {
		return err
	}
	text := fmt.Sprintf("%s, %d peers: about %.0f MB", j.Scenario.Name, j.Peers, j.EstimateMB()*float64(atOnce))
	if available < unlimited {
		text += fmt.Sprintf(" of %.0f MB available", available)
	}
	if j.Scenario.Foreign && j.Scenario.PeerMB == 0 {
		text += ", without the scenario's own data"
	}
	fmt.Fprintln(c.Errs, text)
	return nil
}

// EnoughMemory returns an error with the figures if atOnce parallel runs of j need more memory than is available.
func EnoughMemory(j Job, atOnce int, availableMB float64) error {
	need := j.EstimateMB() * float64(atOnce)
	if need <= availableMB*reserve {
		return nil
	}
	what := fmt.Sprintf("%d peers", j.Peers)
	if atOnce > 1 {
		what = fmt.Sprintf("%d parallel runs of %s", atOnce, what)
	}
	return Usagef("%s need about %.0f MB, and %.0f MB are available; use -force to run anyway", what, need, availableMB)
}

// AvailableMB returns how much memory this process and its children may still take. It is unlimited if the system does
// not say.
func AvailableMB() float64 {
	free := float64(unlimited)
	if text, err := os.ReadFile("/proc/meminfo"); err == nil {
		free = memAvailableMB(string(text))
	}
	most, errMost := readNumber(cgroupMax)
	used, errUsed := readNumber(cgroupUsed)
	if errMost == nil && errUsed == nil {
		free = min(free, (most-used)/megabyte)
	}
	return free
}

func memAvailableMB(meminfo string) float64 {
	for line := range strings.Lines(meminfo) {
		words := strings.Fields(line)
		if len(words) == 3 && words[0] == "MemAvailable:" {
			if kb, err := strconv.ParseFloat(words[1], 64); err == nil {
				return kb * 1024 / megabyte
			}
		}
	}
	return unlimited
}

func readNumber(name string) (float64, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return 0, err
	}
	return strconv.ParseFloat(strings.TrimSpace(string(text)), 64) // "max", which means no limit, is an error
}

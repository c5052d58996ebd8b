package runner

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/machine"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// Job specifies one run.
type Job struct {
	Scenario scenario.Scenario
	program  string           // the command that starts the scenario's program, unless that is testground
	floor    string           // the level of simulation; node if empty
	machine  machine.Scenario // the scenario, if floor is machine
	Peers    int
	Seed     uint64
	Values   map[string]string
	limit    time.Duration // in simulated time; 0: the scenario's own
	stall    time.Duration // real time for which simulated time may stand still; 0: see stallMax
	Net      string        // one of sim.MediumNames; sim.DefaultMedium if empty
	real     bool          // use the real clock
	procs    bool          // peers are daemons
	daemon   string        // the daemons' executable; p2pnode of this module if empty
	dir      string        // folder of the daemons' repos; set only in a run's process
	profile  string        // file for a CPU profile of the run's process; none if empty
	evidence evidence
	folder   string // for the run's journal; a temporary one if empty

	Exact    bool   // deterministic, with the patched runtime
	schedule uint64 // seed of the goroutine schedule, if not 0; needs Exact
}

// Args returns the job's command line, without the command. Flags at their zero value are left out. The run's process
// parses it.
func (j Job) Args() []string { return append(j.args(sim.DefaultMedium), j.evidence.args()...) }

// CacheKey identifies the job among kept runs. It is the same in every release, whatever the default network is.
func (j Job) CacheKey() []string {
	if j.onMachines() || j.procs { // these have their own networks
		return j.args(j.medium())
	}
	return j.args(sim.NameMem)
}

// args is Args for a program whose default network is implied.
func (j Job) args(implied string) []string {
	a := []string{j.Scenario.Name, "-peers", strconv.Itoa(j.Peers), "-seed", strconv.FormatUint(j.Seed, 10)}
	for _, name := range slices.Sorted(maps.Keys(j.Values)) {
		a = append(a, "-set", name+"="+j.Values[name])
	}

	if j.limit > 0 {
		a = append(a, "-limit", j.limit.String())
	}
	if j.stall > 0 {
		a = append(a, "-stall", j.stall.String())
	}

	if j.onMachines() {
		a = append(a, "-floor", j.floor)
	}
	if j.medium() != implied {
		a = append(a, "-net", j.medium())
	}
	if j.real {
		a = append(a, "-real")
	}
	if j.procs {
		a = append(a, "-procs")
	}
	if j.daemon != "" {
		a = append(a, "-daemon", j.daemon)
	}

	if j.profile != "" {
		a = append(a, "-cpuprofile", j.profile)
	}
	if j.Exact {
		a = append(a, "-det")
	}
	if j.schedule != 0 {
		a = append(a, "-schedule", strconv.FormatUint(j.schedule, 10))
	}
	return a
}

// String is a command that runs the job.
func (j Job) String() string {
	var text strings.Builder
	text.WriteString(cmp.Or(j.program, "go run ./testground") + " run")
	for _, a := range j.Args() {
		text.WriteString(" " + quote(a))
	}
	return text.String()
}

// quote quotes a as one word for a shell.
func quote(a string) string {
	if strings.ContainsAny(a, " \t\n'\"\\$`*?&|;<>()[]{}~#!") || a == "" {
		return "'" + strings.ReplaceAll(a, "'", `'\''`) + "'"
	}
	return a
}

// medium returns the name of the simulated network.
func (j Job) medium() string { return cmp.Or(j.Net, sim.DefaultMedium) }

// namesDefaultNet reports whether the network is the default of this release or of an earlier one. Daemons and state
// machines have their own networks, and ignore such a name.
func (j Job) namesDefaultNet() bool { return j.medium() == sim.DefaultMedium || j.Net == sim.NameMem }

// NetFlag registers the flag that selects the simulated network.
func NetFlag(set *flag.FlagSet, net *string) {
	set.StringVar(net, "net", cmp.Or(*net, sim.DefaultMedium),
		"simulated `network`: cubic (modelled TCP), mem (the same without congestion control) or quic (QUIC over simulated packets)")
}

// flags registers the flags that define a job.
func (j *Job) flags(set *flag.FlagSet) {
	set.IntVar(&j.Peers, "peers", j.Scenario.Peers, "number of `peers`")
	set.Uint64Var(&j.Seed, "seed", 1, "seed of all random choices")
	set.DurationVar(&j.limit, "limit", 0, "limit of simulated `time` (default: the scenario's, "+j.Scenario.TimeMax.String()+")")
	set.DurationVar(&j.stall, "stall", 0, "real `time` for which the simulated clock may stand still (default: 30s and 250ms per peer; 15m in built-in scenarios)")
	NetFlag(set, &j.Net)
	set.BoolVar(&j.real, "real", false, "use the real clock, for a debugger; latencies then include this machine's")
	if j.program == "" { // a program's own scenario is Go code, which runs neither on state machines nor on daemons
		set.StringVar(&j.floor, "floor", j.floorName(), floorDoc)
		set.BoolVar(&j.procs, "procs", false, "run one p2pnode daemon per peer: in network namespaces as root on Linux, otherwise on loopback")
		set.StringVar(&j.daemon, "daemon", "", "with -procs: the daemon's executable `file` (default: built from this module)")
	}
	set.StringVar(&j.profile, "cpuprofile", "", "write a CPU profile, labelled by peer, to this `file`")
	j.evidence.flags(set)
	set.BoolVar(&j.Exact, "det", false, "make the run deterministic, with a patched Go runtime")
	set.Uint64Var(&j.schedule, "schedule", 0, "with -det: `seed` of the goroutine schedule")
	set.Func("set", "parameter as `name=value`; may be repeated", func(text string) error {
		name, value, ok := strings.Cut(text, "=")
		if !ok {
			return errors.New("want name=value")
		}
		j.Values[name] = value
		return nil
	})
}

// findJob returns a new job for the scenario that args[0] names.
func (c CLI) findJob(command string, args []string) (Job, error) {
	asksHelp := len(args) > 0 && (args[0] == "-h" || args[0] == "-help" || args[0] == "--help")
	if len(args) == 0 || (strings.HasPrefix(args[0], "-") && !asksHelp) {
		return Job{}, Usagef("%s: name a scenario; see %s list", command, c.name())
	}
	name := args[0]
	if strings.HasPrefix(name, "-") { // any scenario will do for help
		name = machine.Scenarios()[0].Name
		if c.own != nil {
			name = c.own[0].Name
		}
	}
	return c.find(floorOf(args), name)
}

// find returns a new job for one of this program's scenarios.
func (c CLI) find(floor, name string) (Job, error) {
	if c.own == nil {
		return findOn(floor, name)
	}
	s, err := scenario.Lookup("scenario", name, c.own, func(s scenario.Scenario) string { return s.Name })
	if err != nil {
		return Job{}, usageError{err}
	}
	return Job{Scenario: s, program: "go run " + quote(c.source.path), Values: make(map[string]string)}, nil
}

// Check refuses a job that cannot be run.
func (j Job) Check() error {
	switch {
	case j.Peers < 2:
		return Usagef("%s: %d peers, want at least 2", j.Scenario.Name, j.Peers)
	case j.Peers > peersMax:
		return Usagef("%s: %d peers, want at most %d", j.Scenario.Name, j.Peers, peersMax)
	case j.limit < 0:
		return Usagef("%s: a limit of %v, want more than 0", j.Scenario.Name, j.limit)
	case j.stall != 0 && j.stall < time.Second:
		return Usagef("-stall: %v, want at least 1s", j.stall)
	case j.schedule != 0 && !j.Exact:
		return Usagef("-schedule needs -det")
	case j.evidence.wanted() && (j.procs || j.onMachines()):
		return Usagef("-logs and -trace need simulated peers, not -procs or -floor machine")
	case j.evidence.trace && j.medium() == sim.NameQUIC:
		return Usagef("-trace cannot read the encrypted streams of -net quic")
	case j.real && j.Exact:
		return Usagef("-real and -det: a run in real time cannot be deterministic")
	}
	if j.onMachines() {
		return j.checkMachines()
	}
	if _, err := sim.MediumOf(j.medium()); err != nil {
		return Usagef("-net: %w", err)
	}
	if err := j.checkProcs(); err != nil {
		return usageError{err}
	}
	if _, err := scenario.NewRun(j.Scenario, nil, j.Peers, j.Values); err != nil {
		return usageError{err}
	}
	return nil
}

// peersMax is limited by the addresses that are available for peers.
const peersMax = 50_000

// jobOf reconstructs the job of a saved run.
func (c CLI) jobOf(run measure.Run) (Job, error) {
	on, err := c.find(cmp.Or(run.Floor, floorNode), run.Scenario)
	if err != nil {
		return Job{}, err
	}
	s := on.Scenario
	j := Job{
		Scenario: s, program: on.program, Peers: run.Peers, Seed: run.Seed, Values: make(map[string]string),
		limit: time.Duration(run.LimitS * float64(time.Second)), Exact: run.Exact, schedule: run.Schedule,
		Net: run.Net, real: run.Real, procs: run.Procs,
	}
	j.floor, j.machine, j.Exact = on.floor, on.machine, j.Exact && !on.onMachines()
	if run.Net == "" && !on.onMachines() {
		j.Net = sim.NameMem // whatever the default is now
	}
	j.evidence.trace = run.Traced
	if err := j.evidence.logs.Set(run.Logs); err != nil {
		return Job{}, fmt.Errorf("read logs: %w", err)
	}

	maps.Copy(j.Values, run.Set)
	maps.Copy(j.Values, j.differingParams(run))
	return j, j.Check()
}

// differingParams returns the parameters of a saved run that the job would not have, as after a change of a default.
func (j Job) differingParams(run measure.Run) map[string]string {
	now, saved := j.params(), maps.Clone(run.Params)
	maps.DeleteFunc(saved, func(name, was string) bool {
		is, declared := now[name]
		return declared && is == was
	})
	return saved
}

// params returns the values of all the job's parameters.
func (j Job) params() map[string]string {
	declared := j.Scenario.AllParams()
	if j.onMachines() { // they have their own parameters for links
		declared = j.Scenario.Params
	}
	all := make(map[string]string)
	for _, p := range declared {
		all[p.Name] = p.Default
	}
	maps.Copy(all, j.Values)
	return all
}

// model returns the revision of the job's simulated network.
func (j Job) model() int {
	if j.procs || j.onMachines() {
		return 0
	}
	return sim.Revision(j.medium())
}

// Record returns the job's run.json, without results.
func (j Job) Record() measure.Run {
	run := measure.Run{
		Scenario: j.Scenario.Name, Peers: j.Peers, Seed: j.Seed, Set: j.Values, LimitS: j.limit.Seconds(),
		Net: j.medium(), Real: j.real, Procs: j.procs, Exact: j.Exact, Schedule: j.schedule, Command: j.String(), Versions: Versions(),
		Params: j.params(), Model: j.model(), Logs: j.evidence.logs.text, Traced: j.evidence.trace,
	}
	if j.onMachines() {
		run.Floor, run.Net, run.Exact = j.floor, "", true
	}
	return run
}

// childJob parses the arguments of a run's process, which specify exactly one job.
func (c CLI) childJob(args []string) (Job, error) {
	j, err := c.findJob(ChildCommand, args)
	if err != nil {
		return Job{}, err
	}
	set := flag.NewFlagSet(ChildCommand, flag.ContinueOnError)
	set.SetOutput(c.Errs)
	j.flags(set)
	set.StringVar(&j.dir, "dir", "", "`folder` for the daemons' repos")
	if err := set.Parse(args[1:]); err != nil {
		return Job{}, err
	}
	return j, j.Check()
}

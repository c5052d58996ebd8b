package runner

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// TestRun: a run is kept, replayed and compared.
func TestRun(t *testing.T) {
	c := newConsole(t, ChildCommand)
	dir := t.TempDir()
	a, b, page := filepath.Join(dir, "a"), filepath.Join(dir, "b"), filepath.Join(dir, "page.html")
	c.do(t, ExitOK, "run", "gossip", "-peers", "6", "-seed", "3", "-set", "messages=2", "-set", "degree=3", "-out", a, "-report", page)
	c.says(t, "gossip, 6 peers, seed 3", "delivery_time_s", "6 peers have subscribed", "6 peers: about 6")
	checkXML(t, page)
	run, values, err := measure.Load(a)
	if err != nil {
		t.Fatal(err)
	}
	if run.Result != measure.Passed || run.Command != "go run ./testground run gossip -peers 6 -seed 3 -set degree=3 -set messages=2" ||
		run.Params["size"] != "1024" || run.Versions["go"] == "" || run.TimeS < 10 || run.CPUS <= 0 {
		t.Errorf("got %+v", run)
	}
	if got := values.Summarize("delivery_time_s").Count; got != 10 {
		t.Errorf("%d deliveries are kept, want 10", got)
	}
	if g := values.Graphs(); len(g) != 2 || len(g[1].Edges) < 6 || len(g[1].Group) != 6 {
		t.Errorf("got pictures %+v", g)
	}
	c.do(t, ExitOK, "replay", filepath.Join(a, "run.json"), "-out", b)
	c.says(t, run.Command)
	if again, _, err := measure.Load(b); err != nil || again.Command != run.Command || again.Set["messages"] != "2" {
		t.Errorf("replayed %+v, %v", again, err)
	}
	both := filepath.Join(dir, "both.html")
	c.do(t, ExitOK, "compare", a, b, "-report", both)
	c.says(t, "a p50", "p99 differs", "hops")
	checkXML(t, both)
}

// TestReplayKeepsItsNet: a run of an earlier release names mem or no network, and does not replay in today's default.
func TestReplayKeepsItsNet(t *testing.T) {
	c := newConsole(t, ChildCommand)
	for saved, want := range map[string]string{"": "mem", "mem": "mem", "cubic": "cubic"} {
		j, err := c.jobOf(measure.Run{Scenario: "gossip", Peers: 4, Net: saved})
		if err == nil {
			j, err = c.childJob(j.Args())
		}
		if err != nil || j.Record().Net != want {
			t.Errorf("a run on %q replays on %q, want %q: %v", saved, j.Net, want, err)
		}
	}
}

// TestNets: a run is kept with the network that its peers talked over, and replayed on
// the same; real time is as long as it says.
func TestNets(t *testing.T) {
	testbed.Long(t)
	c := newConsole(t, ChildCommand)
	dir := t.TempDir()
	a, b := filepath.Join(dir, "a"), filepath.Join(dir, "b")
	c.do(t, ExitOK, "run", "gossip", "-peers", "6", "-net", "quic", "-set", "messages=2", "-set", "degree=3", "-out", a)
	c.do(t, ExitOK, "replay", a, "-out", b)
	for _, dir := range []string{a, b} {
		if run, _, err := measure.Load(dir); err != nil || run.Net != "quic" || run.Real || !strings.HasSuffix(run.Command, " -net quic") {
			t.Errorf("got %+v, %v", run, err)
		}
	}
	real := filepath.Join(dir, "real")
	c.do(t, ExitFailed, "run", "gossip", "-peers", "4", "-real", "-set", "degree=3", "-limit", "100ms", "-out", real)
	c.says(t, "in real time", "has not ended after 100ms", " -real")
	if run, _, err := measure.Load(real); err != nil || run.Net != "cubic" || !run.Real || run.TimeS > run.WallS {
		t.Errorf("got %+v, %v", run, err)
	}
	c.do(t, ExitUsage, "run", "gossip", "-net", "quick")
	c.says(t, "[mem quic cubic]")
	c.do(t, ExitUsage, "run", "gossip", "-real", "-det")
}

// TestLimit: a run that is over its time says so, and is kept.
func TestLimit(t *testing.T) {
	c := newConsole(t, ChildCommand)
	dir := t.TempDir()
	c.do(t, ExitFailed, "run", "gossip", "-peers", "5", "-set", "degree=2", "-limit", "17s", "-out", dir)
	c.says(t, "gossip has not ended after 17s", "to repeat: go run ./testground run gossip -peers 5 -seed 1 -set degree=2 -limit 17s")
	if run, values, err := measure.Load(dir); err != nil || run.Result != measure.Failed || len(values.Names()) == 0 {
		t.Errorf("got %+v, %v", run, err)
	}
}

func TestSeeds(t *testing.T) {
	testbed.Long(t)
	c := newConsole(t, ChildCommand)
	dir := t.TempDir()
	page := filepath.Join(dir, "page.html")
	c.do(t, ExitOK, "run", "gossip", "-peers", "5", "-set", "degree=2", "-set", "messages=1", "-seeds", "4..6", "-jobs", "2", "-out", dir, "-report", page)
	checkXML(t, page)
	if n := strings.Count(c.out.String(), "passed"); n != 3 {
		t.Errorf("%d runs passed, want 3:\n%s", n, c.out.String())
	}
	for _, seed := range []string{"seed-4", "seed-5", "seed-6"} {
		if _, _, err := measure.LoadRun(filepath.Join(dir, seed)); err != nil {
			t.Error(err)
		}
	}
	c.do(t, ExitFailed, "run", "gossip", "-peers", "5", "-seeds", "1..2", "-limit", "1s")
	c.says(t, "seed 2: ", "-seed 2 -limit 1s")
}

func TestPercent(t *testing.T) {
	newConsole(t, ChildCommand).do(t, ExitOK, strings.Fields("run gossip -peers 3 -set messages=1 -set loss=2%")...)
}

// TestReportOfMany: a report says which runs it leaves out.
func TestReportOfMany(t *testing.T) {
	testbed.Long(t)
	c, page := newConsole(t, ChildCommand), filepath.Join(t.TempDir(), "page.html")
	c.do(t, ExitOK, "run", "gossip", "-peers", "2", "-set", "messages=1", "-seeds", "1..9", "-jobs", "3", "-report", page)
	c.says(t, "8 of 9 runs")
	if text, _ := os.ReadFile(page); !bytes.Contains(text, []byte("8 of 9 runs")) {
		t.Error("the page does not say that a run is missing")
	}
}

// TestDetWithoutSource: a run that cannot be deterministic is not made.
func TestDetWithoutSource(t *testing.T) {
	c := newConsole(t, ChildCommand)
	c.source.dir = t.TempDir()
	for _, args := range []string{"run gossip -peers 2 -det", "run gossip -peers 2 -det -times 2"} {
		c.do(t, ExitFailed, strings.Fields(args)...)
		if c.says(t, "-det: "); c.out.Len() > 0 {
			t.Errorf("it ran: %s", &c.out)
		}
	}
}

func TestMistakes(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	for name, text := range map[string]string{"file": "{", "empty.json": "{}", "gone.json": `{"scenario":"gossyp","peers":5}`, "graph.json": `{"scenario":"gossip","graphs":[{"group":[1],"edges":[[0,7]]}]}`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	c := newConsole(t, ChildCommand)
	for _, m := range []struct{ args, want string }{
		{"", "list"},
		{"rnu", "did you mean run?"},
		{"list all", "unexpected"},
		{"run", "name a scenario"},
		{"run -peers 5", "name a scenario"},
		{"run -h", "-peers"},
		{"run gossip -h", "minimum connections per peer"},
		{"run gossip -peers 3 -set jitter=2000000h", "parameter jitter"},
		{"run fetch -set rtt=2000000h", "parameter rtt"},
		{"run gossip -set loss=2", "parameter loss: \"2\" is not a share such as 0.02 or 2%"},
		{"run gossip -set jitter=5", "such as 50ms"},
		{"run gossip -set latency=" + file, "at least two regions"},
		{"run gosip", "did you mean gossip?"},
		{"run gossip -pers 5", "did you mean -peers?"},
		{"run gossip -peers many", "many"},
		{"run gossip -peers 1", "at least 2"},
		{"run gossip -peers 60000", "at most 50000"},
		{"run gossip -set degree", "name=value"},
		{"run gossip -set degre=3", "did you mean degree?"},
		{"run gossip -limit -3s", "limit"},
		{"run gossip -schedule 3", "-det"},
		{"run gossip extra", `unexpected "extra"`},
		{"run gossip -seeds 3..1", "seeds"},
		{"run gossip -seeds x", "1..20"},
		{"run gossip -seeds 0..18446744073709551615", "seeds"},
		{"run gossip -seeds 1..2 -jobs 0", "-jobs"},
		{"run gossip -peers 40000", "-force"},
		{"run gossip -out " + file, "-out"},
		{"run gossip -report " + file + "/page.html", "-report"},
		{"replay", "want one run"},
		{"replay " + dir, "run.json"},
		{"replay " + file, "unexpected end"},
		{"replay " + dir + "/empty.json", "names no scenario"},
		{"replay " + dir + "/gone.json", "did you mean gossip?"},
		{"replay " + dir + "/graph.json", "of 1 peers"},
		{"compare " + dir, "want 2 to 8"},
		{"compare " + dir + " " + dir, "run.json"},
	} {
		c.do(t, ExitUsage, strings.Fields(m.args)...)
		c.says(t, m.want)
	}
	// A value is read only when the scenario runs.
	c.do(t, ExitFailed, "run", "gossip", "-peers", "5", "-set", "degree=many")
	c.says(t, `parameter degree: "many" is not a whole number`)
}

// checkXML fails unless a file is a well-formed page.
func checkXML(t *testing.T, name string) {
	t.Helper()
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	pictures := 0
	for d := xml.NewDecoder(f); ; {
		token, err := d.Token()
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if e, ok := token.(xml.StartElement); ok && e.Name.Local == "svg" {
			pictures++
		}
	}
	if pictures < 3 {
		t.Errorf("%s has %d pictures", name, pictures)
	}
}

func TestTerminal(t *testing.T) {
	var out bytes.Buffer
	p := &Progress{to: &out, terminal: true, peers: 9, began: time.Now().Add(-10 * time.Second)}
	p.tick(30*time.Second, 8)
	p.tick(31*time.Second, 9) // too soon to be drawn
	p.log(32*time.Second, "half way")
	p.done()
	want := "\r\x1b[K30 s simulated in 10 s (3.0×), 8 of 9 peers running, 0 values\r\x1b[K    32.000s  half way (10.0 s of real time)\n"
	if out.String() != want {
		t.Errorf("got %q", out.String())
	}
	out.Reset()
	p = &Progress{to: &out, peers: 9, began: time.Now(), drawn: time.Now()}
	p.tick(30*time.Second, 8)
	p.log(0, "a line")
	if strings.ContainsAny(out.String(), "\r\x1b") || strings.Count(out.String(), "\n") != 1 {
		t.Errorf("got %q", out.String())
	}
}

func TestGCPercent(t *testing.T) {
	for liveMB, want := range map[float64]int{0: gcPercentMax, 200: gcPercentMax, 2000: 50, 9000: gcPercentMin} {
		if got := gcPercent(liveMB, thriftMB-3000); got != want {
			t.Errorf("%v of 3000 MB are live: got %d, want %d", liveMB, got, want)
		}
	}
}

func TestMemory(t *testing.T) {
	estimateOver := func(net, name string, peers int) float64 {
		s, err := scenario.Find(name)
		if err != nil {
			t.Fatal(err)
		}
		return Job{Scenario: s, Peers: peers, Net: net}.EstimateMB()
	}
	estimate := func(name string, peers int) float64 { return estimateOver("", name, peers) }
	// As measured: a little too much is right, too little is not.
	for _, m := range []struct {
		net, name  string
		peers      int
		measuredMB float64
	}{
		{"", "bootstrap", 100, 636}, {"", "bootstrap", 300, 2332}, {"", "bootstrap", 1000, 4162},
		{"", "gossip", 50, 401}, {"", "gossip", 100, 923}, {"", "gossip", 300, 3286}, {"", "gossip", 1000, 7733},
		{"", "churn", 100, 614}, {"", "churn", 1000, 3464},
		{"", "slow-peers", 46, 1147}, {"", "flash-crowd", 48, 1121},
		{"quic", "bootstrap", 50, 526}, {"quic", "bootstrap", 100, 1548},
	} {
		if got := estimateOver(m.net, m.name, m.peers); got < m.measuredMB*0.8 || got > m.measuredMB*1.6 {
			t.Errorf("%+v: estimated %.0f MB", m, got)
		}
	}
	long := Job{Scenario: must.Get(scenario.Find("catch-up")), Peers: 10, Values: map[string]string{"commits": "5000"}}
	if got := long.EstimateMB(); got < 684*0.8 || got > 684*1.6 {
		t.Errorf("%s takes 684 MB, estimated %.0f MB", long, got)
	}
	search := Job{Scenario: must.Get(scenario.Find("internet")), Peers: 20, Values: map[string]string{"use": "provider"}}
	if got := search.EstimateMB(); got < 456*0.8 || got > 456*1.6 {
		t.Errorf("%s takes 456 MB, estimated %.0f MB", search, got)
	}
	if small, large := estimate("gossip", 40), estimate("slow-peers", 40); large < small+40*8 {
		t.Errorf("40 peers with a large file take %v MB, without %v MB", large, small)
	}
	if few := estimate("gossip", 10); few > 200 {
		t.Errorf("10 peers take %v MB, want at most 200", few)
	}
	s, _ := scenario.Find("gossip")
	j := Job{Scenario: s, Peers: 100}
	if Versions()["race detector"] == "" {
		if err := j.checkMemory(10 * j.EstimateMB()); err == nil || !strings.Contains(err.Error(), "100 peers took") {
			t.Errorf("ten times the memory: got %v", err)
		}
	}
	if err := j.checkMemory(1.5 * j.EstimateMB()); err != nil {
		t.Error(err)
	}
	var usage usageError
	if err := EnoughMemory(j, 4, 500); !errors.As(err, &usage) || !strings.Contains(err.Error(), "500 MB are available") {
		t.Errorf("got %v", err)
	}
	if err := EnoughMemory(j, 1, 5000); err != nil {
		t.Error(err)
	}
	if got := memAvailableMB("MemTotal: 9 kB\nMemAvailable:    1000000 kB\n"); got != 1024 {
		t.Errorf("got %v", got)
	}
	if got := memAvailableMB("MemAvailable: much kB"); got != unlimited {
		t.Errorf("got %v", got)
	}
	if AvailableMB() < 10 {
		t.Errorf("%v MB are available", AvailableMB())
	}
}

func TestTrace(t *testing.T) {
	text := "some warning\npanic: wrong [recovered, repanicked]\n\ngoroutine 7 [running, synctest bubble 1] {peer: 12}:\nmain.f()\n\ngoroutine 8 [select] {peer: 5}:\nmain.g()\n"
	c, ok := readTrace(text)
	if !ok || c.what != "panic: wrong" || c.peer != "peer 12" || strings.Contains(c.short, "main.g") || !strings.Contains(c.short, "main.f") {
		t.Errorf("got %+v", c)
	}
	if c, ok := readTrace("don't panic: all is well\n"); ok {
		t.Errorf("took %+v for a panic", c)
	}
	kept := new(tail)
	for _, line := range []string{"panic: wrong", "goroutine 7", strings.Repeat(".", traceMax), "more"} {
		kept.line(line)
	}
	if len(kept.text) < traceMax || kept.rest != len("more\n") {
		t.Errorf("kept %d, and %d are left", len(kept.text), kept.rest)
	}
}

func TestLabels(t *testing.T) {
	for _, l := range []struct{ paths, want string }{
		{"runs/a runs/b/run.json", "a b"},
		{"x/run y/run", "A B"},
		{". b", "A B"},
	} {
		if got := strings.Join(labelsOf(strings.Fields(l.paths)), " "); got != l.want {
			t.Errorf("%s are called %s, want %s", l.paths, got, l.want)
		}
	}
}

func TestCommandLine(t *testing.T) {
	s, _ := scenario.Find("gossip")
	j := Job{Scenario: s, Peers: 5, Seed: 1 << 63, Values: map[string]string{"size": "it's 3"}, limit: time.Minute, Exact: true, schedule: 4}
	if got, want := j.String(), `go run ./testground run gossip -peers 5 -seed 9223372036854775808 -set 'size=it'\''s 3' -limit 1m0s -det -schedule 4`; got != want {
		t.Errorf("got %s", got)
	}
	again, err := CLI{}.childJob(j.Args())
	if err != nil || again.String() != j.String() {
		t.Errorf("got %s, %v", again, err)
	}
	j = Job{Scenario: s, Peers: 5, Seed: 1, Net: "quic", real: true}
	if got, want := j.String(), `go run ./testground run gossip -peers 5 -seed 1 -net quic -real`; got != want {
		t.Errorf("got %s", got)
	}
	if again, err = (CLI{}).childJob(j.Args()); err != nil || again.String() != j.String() {
		t.Errorf("got %s, %v", again, err)
	}
}

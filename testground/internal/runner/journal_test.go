package runner

import (
	"bytes"
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// TestEvidence: a run's folder has the chosen logs, a trace whose arrivals all have a write, and totals that agree.
func TestEvidence(t *testing.T) {
	c, dir := newConsole(t, ChildCommand), t.TempDir()
	c.do(t, ExitOK, append(strings.Fields("run fetch -set size=1000000 -logs 1,9 -trace -out"), dir)...)
	c.says(t, filepath.Join(dir, timelineFile), "on the links", "-logs names peer 9")

	log := string(must.Get(os.ReadFile(filepath.Join(dir, logFile))))
	if !strings.Contains(log, "s  peer 1: level=") || strings.Contains(log, "peer 0:") || !strings.Contains(log, "times the bound") {
		t.Errorf("want the lines of peer 1 and of the script:\n%s", log)
	}

	var events []struct {
		Ph, Name string
		Arrow    string `json:"bind_id"`
		Out      bool   `json:"flow_out"`
		Args     struct{ Bytes int64 }
	}
	must.Succeed(t, json.Unmarshal(must.Get(os.ReadFile(filepath.Join(dir, timelineFile))), &events))
	count, writes, traced := make(map[string]int), make(map[string]int64), int64(0)
	for _, e := range events {
		count[e.Ph]++
		count[e.Name]++
		if e.Out {
			writes[e.Arrow] = e.Args.Bytes
			traced += e.Args.Bytes
		} else if writes[e.Arrow] != e.Args.Bytes {
			t.Errorf("%+v has no write", e)
		}
	}
	if count["b"] != count["e"] || count["/p2pnode/swarm/2"] == 0 || count["BLOCK"] == 0 {
		t.Errorf("the trace has %v", count)
	}

	run, values, err := measure.Load(dir)
	must.Succeed(t, err)
	if again := must.Get(c.jobOf(run)).String(); again != run.Command {
		t.Errorf("%s replays as %s", run.Command, again)
	}
	for _, b := range run.Traffic.Protocols {
		traced -= b.Out
	}
	if traced != 0 {
		t.Errorf("the trace has %d bytes more than the protocols", traced)
	}
	checkRates(t, run, values)
}

// checkRates fails unless each peer's series adds up to the bytes of its link.
func checkRates(t *testing.T, run measure.Run, values *measure.Recorder) {
	t.Helper()
	sum, last := make(map[int]float64), make(map[int]time.Duration)
	for _, p := range values.Points(measure.PeerOutRate) {
		sum[p.Peer] += p.Value * (p.At - last[p.Peer]).Seconds()
		last[p.Peer] = p.At
	}
	for i, p := range run.Traffic.Peers {
		if int64(math.Round(sum[i])) != p.Link.Out {
			t.Errorf("peer %d has sent %d bytes, and its series adds up to %.0f", i, p.Link.Out, sum[i])
		}
	}
}

func TestRatesUnderChurn(t *testing.T) {
	testbed.Long(t)
	dir := t.TempDir()
	newConsole(t, ChildCommand).do(t, ExitOK, append(strings.Fields("run churn -peers 10 -set minutes=3 -out"), dir)...)
	run, values, err := measure.Load(dir)
	must.Succeed(t, err)
	checkRates(t, run, values)
}

func TestFailedRunOfABatchNamesItsLog(t *testing.T) {
	c, dir := newConsole(t, ChildCommand), t.TempDir()
	for _, how := range [][]string{{"run"}, {"run", "-out", dir}, {"sweep", "-keep", dir}, {"sweep", "-merge", "-keep", dir}} {
		c.do(t, ExitFailed, slices.Insert(how, 1, strings.Fields("gossip -peers 2 -seeds 1 -limit 17s")...)...)
		named := regexp.MustCompile(`log: (.*)`).FindStringSubmatch(c.errs.String())
		if named == nil || !bytes.Contains(must.Get(os.ReadFile(named[1])), []byte("have subscribed")) {
			t.Errorf("%v names no file with the script's lines:\n%s", how, &c.errs)
		}
	}
}

// TestChangedDefault: a replay has the saved value, and a sweep does not take the kept run for one of the new value.
func TestChangedDefault(t *testing.T) {
	c, kept := newConsole(t, ChildCommand), runCache{dir: t.TempDir()}
	today := Job{Scenario: must.Get(scenario.Find("gossip")), Peers: 2}
	saved := today.Record()
	saved.Params["degree"], saved.Model = "99", 0

	j, err := c.jobOf(saved)
	if err != nil || !strings.HasSuffix(j.String(), "-seed 0 -set degree=99") {
		t.Errorf("replays as %s: %v", j, err)
	}
	c.tellChanges(saved, j)
	c.says(t, "the figures will differ")

	must.Succeed(t, kept.save(today, saved))
	if _, found := kept.load(today); found {
		t.Error("a run with another degree counts as kept")
	}
}

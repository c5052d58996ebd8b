package sweep

import (
	"math"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/wiretap"
)

// runs returns n runs whose find times are n, …, 2, 1.
func runs(n int) (all []measure.Run) {
	for i := range n {
		all = append(all, measure.Run{Result: measure.Passed, Measures: []measure.Summary{{Name: "find_time_s", P50: float64(n - i)}}})
	}
	return all
}

// TestEstimate checks the intervals against the critical ranks of the sign test.
func TestEstimate(t *testing.T) {
	for _, want := range []estimate{{1, 1, 1, 1, 0}, {5, 3, 1, 5, 0.938}, {6, 3.5, 1, 6, 0.969}, {10, 5.5, 2, 9, 0.979}, {20, 10.5, 6, 15, 0.959}, {100, 50.5, 40, 61, 0.965}} {
		got := Cell{Runs: runs(want.n)}.estimate(Quantity{"find_time_s", "p50"})
		if got.confidence = math.Round(got.confidence*1000+1e-6) / 1000; got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

// TestFailedRuns: every format shows a failed run, and what it measured counts.
func TestFailedRuns(t *testing.T) {
	r := Result{Factors: []Factor{{"cut", "duration", []string{"1s", "2s"}}}, Quantities: []Quantity{{"find_time_s", "p50"}}}
	r.Cells = Cells(r.Factors)
	r.Cells[0].Runs, r.Cells[1].Runs = runs(3), []measure.Run{{Result: measure.Panicked}}
	r.Cells[0].Runs[0].Result = measure.Failed
	var out strings.Builder
	for _, err := range []error{r.WriteTable(&out), r.WriteCSV(&out), r.WriteSVG(&out)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	text := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{
		"1s 2 1 3 3 1 2s - - - 0 of 1 1", "1s,find_time_s,p50,s,2,1,3,0.750,3,3,1 2s,find_time_s,p50,s,,,,,0,1,1",
		">cut=1s: 1 of 3 runs failed<", ">cut: duration (time)<", ">Find time, p50 of a run (s)<",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}

// TestQuantities: what did not occur counts as zero, and a series may have any name.
func TestQuantities(t *testing.T) {
	quiet := measure.Run{Result: measure.Passed, Traffic: &measure.Totals{Uncounted: []string{"/mine/1"}}}
	busy := quiet
	busy.Messages = []wiretap.Count{{Type: "IWANT", Count: 5}}
	for _, name := range []string{"forks", "run_time_s", "run_memory_mb", "peer_score", "phase:one"} {
		busy.Measures = append(busy.Measures, measure.Summary{Name: name, Count: 3, P50: 42, Mean: 42})
	}
	r := Result{Cells: []Cell{{Runs: []measure.Run{quiet, quiet, busy}}}}
	if err := r.Choose(); err != nil || len(r.Quantities) != len(busy.Measures) {
		t.Errorf("shows %v by default: %v", r.Quantities, err)
	}

	for show, want := range map[string]float64{
		"forks:count": 0, "forks:sum": 0, "never:count": 0, "run_IWANT_messages": 0, "run_/mine/1_out_bytes": 0,
		"forks": 42, "run_time_s": 42, "run_memory_mb": 42, "phase:one:mean": 42,
	} {
		r.Quantities = []Quantity{must.Get(ParseQuantity(show))}
		must.Succeed(t, r.Choose())
		if got := r.Cells[0].estimate(r.Quantities[0]); got.median != want {
			t.Errorf("%s: got %+v, want a median of %v", show, got, want)
		}
	}

	r.Quantities = []Quantity{{"run_messages", total}, {"froks", "count"}}
	if notes := strings.Join(r.caveats(), " "); !strings.Contains(notes, "omit /mine/1") || !strings.Contains(notes, "nearest name is forks") {
		t.Errorf("the notes are %q", notes)
	}
}

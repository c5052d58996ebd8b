package score

import "testing"

func TestRow(t *testing.T) {
	of := func(values ...float64) Sample { return Sample{Values: values} }
	others := Samples{
		"Loro": new(of(10)), "Yjs": new(of(20)), "Yjs (V2)": new(of(2)), "Automerge": {},
		"Kubo": {Values: []float64{1}, TimedOut: true}, "Kubo, pinning": new(of(8)),
	}
	for _, tt := range []struct {
		name           string
		row            Row
		ratio, verdict string
	}{
		{"the median is below", Row{Ours: of(1, 9, 2), Rival: "Loro", Goal: AtMost(0.25).Times()}, "0.20×", "pass"},
		{"on the bound", Row{Ours: of(5), Rival: "Loro", Goal: AtMost(0.5).Times()}, "0.50×", "pass"},
		{"above", Row{Ours: of(6), Rival: "Loro", Goal: AtMost(0.5).Times()}, "0.60×", "**FAIL**"},
		{"the shorter of two times", Row{Ours: of(6), Rival: "Yjs", Goal: AtMost(2).Times()}, "3.00×", "**FAIL**"},
		{"the higher of two rates", Row{More: true, Ours: of(60), Rival: "Yjs", Goal: AtLeast(3).Times()}, "3.00×", "pass"},
		{"too low a rate", Row{More: true, Ours: of(20), Rival: "Yjs", Goal: AtLeast(2).Times()}, "1.00×", "**FAIL**"},
		{"a timeout is not the best", Row{Ours: of(4), Rival: "Kubo", Goal: AtMost(0.6).Times()}, "0.50×", "pass"},
		{"an absolute goal", Row{Ours: of(3), Rival: "Loro", Goal: AtMost(2.5)}, "0.30×", "**FAIL**"},
		{"zero is a value and a bound", Row{Ours: of(0), Rival: "croc", Goal: AtMost(0)}, "–", "pass"},
		{"no goal", Row{Ours: of(2)}, "1.00×", ""},
		{"p2pnode is missing", Row{Goal: AtMost(2.5)}, "–", "not measured"},
		{"the rival is missing", Row{Ours: of(1), Rival: "Automerge", Goal: AtMost(1).Times()}, "–", "not measured"},
	} {
		tt.row.Others = others
		if ratio, verdict := tt.row.Ratio(), tt.row.Verdict(); ratio != tt.ratio || verdict != tt.verdict {
			t.Errorf("%s: %s, %q; want %s, %q", tt.name, ratio, verdict, tt.ratio, tt.verdict)
		}
	}
}

func TestGoalString(t *testing.T) {
	for want, g := range map[string]Goal{"–": {}, "≤ 1000": AtMost(1000), "≥ 0.333×": AtLeast(1.0 / 3).Times()} {
		if g.String() != want {
			t.Errorf("got %s, want %s", g, want)
		}
	}
}

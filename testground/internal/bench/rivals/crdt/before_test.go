package main

import (
	"strings"
	"testing"
)

// Each of p2pnode's ways is held against the same way of the older build, and not against that build's fastest.
func TestPairComparesLikeWithLike(t *testing.T) {
	m := (&versus{self: "new", node: "node", dir: "new-files"}).apply(typed[0])
	m.pair("old", "old-files")

	times := map[string]float64{"new apply": 10, "old apply": 5, "new persist": 100, "old persist": 100}
	for _, w := range m.ways {
		program, task, dir := w.words[0], w.words[len(w.words)-3], w.words[len(w.words)-1]
		if dir != program+"-files" {
			t.Errorf("%s works in %s, want a folder of its own", program, dir)
		}
		m.samples.Of(w.who).Add(times[program+" "+task])
	}

	for i, want := range []string{"2.0", "1.0"} {
		if got := m.row(m.targets[i], m.samples).Ratio(); !strings.HasPrefix(got, want) {
			t.Errorf("%s: the ratio is %s, want %s", m.targets[i].label, got, want)
		}
	}
}

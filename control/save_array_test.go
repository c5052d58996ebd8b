package control_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestConcurrentAssignmentsOfAnArray(t *testing.T) {
	filled := func(n, v int) string { return string(must.Get(json.Marshal(slices.Repeat([]int{v}, n)))) }
	tests := map[string]struct {
		first    string
		ann, bob []string
		want     []string // any of them
	}{
		"deletion":  {`[1,2,3]`, []string{`[1,2,9]`}, []string{`[2,3]`}, []string{`[2,9]`}},
		"insertion": {`[1,2,3]`, []string{`[7,8,9]`}, []string{`[1,2,5,3]`}, []string{`[7,8,5,9]`}},
		"front":     {`[1,2,3]`, []string{`[1,2,9]`}, []string{`[0,1,2,3]`}, []string{`[0,1,2,9]`}},
		"pair":      {`[1,2]`, []string{`[3,4]`}, []string{`[5,6]`}, []string{`[3,4]`, `[5,6]`}},
		"twice":     {`[1,2]`, []string{`[3,2]`, `[4,2]`}, []string{`[5,6]`}, []string{`[4,6]`, `[5,6]`}},
		"shifted":   {`[1,2]`, []string{`[0,1,2]`, `[0,1,7]`}, []string{`[1,7]`}, []string{`[0,1,7]`}},
		"large":     {filled(70_000, 0), []string{filled(70_000, 1)}, []string{filled(70_000, 1)}, []string{filled(70_000, 1)}},
	}
	ann, bob := newSavers(t)
	for name, test := range tests {
		ann.set("/"+name, test.first)
	}
	bob.pull(ann.device)

	must.Get(bob.SetDocsOnline(patient(t), false))
	for name, test := range tests {
		for _, value := range test.ann {
			ann.set("/"+name, value)
		}
		for _, value := range test.bob {
			bob.set("/"+name, value)
		}
	}
	must.Get(bob.SetDocsOnline(patient(t), true))
	ann.pull(bob.device)
	bob.pull(ann.device)

	for name, test := range tests {
		hers, his := string(ann.read("/"+name, "").Value), string(bob.read("/"+name, "").Value)
		if hers != his || !slices.Contains(test.want, hers) {
			t.Errorf("%s: Ann has %.80s and Bob %.80s, want one of %.80s", name, hers, his, test.want)
		}
	}
}

func TestAnAssignmentAgainstAnEarlierVersionReplacesByIndex(t *testing.T) {
	ann, _ := newSavers(t)
	ann.set("/v", `[1,2,3,4]`)
	base := ann.read("/v", "").Version
	ann.set("/v", `[5,6,3,4]`)
	ann.set("/v", `[5,6,3]`)

	ops := strings.NewReader(`[{"action":"assign","path":"/v","value":[1,7,3,8]}]`)
	must.Get(ann.EditDoc(patient(t), "board", ops, control.EditOptions{Base: base}))
	ann.has("/v", `[5,7,3,8]`)
}

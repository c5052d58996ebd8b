package fault

import (
	"go/ast"
	"go/parser"
	"go/token"
	"testing"
)

func TestEveryKindHasAWeightOrAReason(t *testing.T) {
	named := make(map[[2]string]Kind)
	for k := range Kinds() {
		r := k.rule()
		switch {
		case r.protocol == "" || r.what == "":
			t.Errorf("kind %d has no case in Kind.rule", k)
		case r.weight == 0 && r.whyFree == "":
			t.Errorf("%s: %s has neither a weight nor a reason to be free", r.protocol, k)
		case r.weight < 0 || r.weight > weightBan:
			t.Errorf("%s: %s has the weight %v", r.protocol, k, r.weight)
		}

		name := [2]string{r.protocol, r.what}
		if other, taken := named[name]; taken {
			t.Errorf("kinds %d and %d are both called %q", other, k, name)
		}
		named[name] = k
	}
}

// A constant after kindsEnd would escape the other tests.
func TestKindsEndIsLast(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "fault.go", nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for _, decl := range file.Decls {
		list, ok := decl.(*ast.GenDecl)
		if !ok || list.Tok != token.CONST {
			continue
		}
		if len(list.Specs) != int(kindsEnd) {
			t.Errorf("there are %d constants, but kindsEnd is number %d", len(list.Specs), kindsEnd)
		}
		return
	}
	t.Error("fault.go has no constants")
}

// The penalties are those of docs/reference/security.md.
func TestPenalties(t *testing.T) {
	documented := map[Kind]float64{
		ExchangePromise: 0, ExchangeStall: 0, ExchangeFlood: 0, ExchangeSlow: 0, ExchangeLeaf: 0, DocForked: 0,
		ExchangeJunk: 6, ExchangeFrame: 6, ExchangeNodes: 6,
		DocIncomplete:     10,
		ExchangeMalformed: 20, DHTMalformed: 20, DocMalformed: 20, DocForged: 20, DocInvalid: 20,
		GossipInvalid:   30,
		ExchangeCorrupt: 100,
	}
	for k := range Kinds() {
		if want, ok := documented[k]; !ok || k.Weight() != want {
			t.Errorf("%s: %s weighs %v; state its penalty here and in the manual", k.Protocol(), k, k.Weight())
		}
	}
}

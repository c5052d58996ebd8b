// Package traces supplies tests with long histories of typing. It generates them from a seed, and reads the public ones
// that docs/develop/testing.md names from the folder in $EDITING_TRACES.
package traces

import (
	"compress/gzip"
	"encoding/json"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Variable names the folder of the public traces.
const Variable = "EDITING_TRACES"

// Patch replaces Deleted code points at Pos. Its JSON is an array of its fields.
type Patch struct {
	Pos, Deleted int
	Inserted     string
}

// UnmarshalJSON reads the array.
func (p *Patch) UnmarshalJSON(data []byte) error {
	return json.Unmarshal(data, &[]any{&p.Pos, &p.Deleted, &p.Inserted})
}

// Txn is one edit. Only those of a concurrent trace have Parents, which are indexes, and an Agent.
type Txn struct {
	Parents []int
	Agent   int
	Patches []Patch
}

// Trace is a history with its final text.
type Trace struct {
	Name       string
	EndContent string
	Txns       []Txn
}

// Sequential returns traces of one typist.
func Sequential(t testing.TB) []*Trace {
	return append(public(t, "rustcode", "sveltecomponent", "friendsforever_flat", "json-crdt-patch"), typeAlone(1))
}

// Concurrent returns traces of two typists, who never insert at one place at once.
func Concurrent(t testing.TB) []*Trace {
	return append(public(t, "friendsforever.concurrent"), typeTogether(2))
}

func public(t testing.TB, names ...string) (list []*Trace) {
	for _, name := range names {
		if tr := (&Trace{Name: name}); Read(t, name, tr) {
			list = append(list, tr)
		}
	}
	return list
}

// Read decodes a public file into v. It reports false if no folder is named.
func Read(t testing.TB, name string, v any) bool {
	t.Helper()
	dir := os.Getenv(Variable)
	if dir == "" {
		return false
	}

	f, err := os.Open(filepath.Join(dir, name+".json.gz"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.NewDecoder(z).Decode(v); err != nil {
		t.Fatal(err)
	}
	return true
}

// generatedTxns is about as long as the public traces.
const generatedTxns = 20_000

// A typist mostly types at its caret. Now and then it corrects a letter, moves the caret, cuts or pastes.
type typist struct {
	*rand.Rand
	text  []rune
	caret int
}

func (y *typist) edit() Patch {
	if y.IntN(40) == 0 {
		y.caret = y.IntN(len(y.text) + 1)
	}

	p := Patch{Pos: y.caret}
	switch x := y.IntN(200); {
	case x < 20 && y.caret > 0:
		p.Pos--
		p.Deleted = 1
	case x == 20 && y.caret < len(y.text):
		p.Deleted = 1 + y.IntN(min(len(y.text)-y.caret, 200))
	case x == 21:
		p.Inserted = y.letters(1 + y.IntN(300))
	default:
		p.Inserted = y.letters(1)
	}

	inserted := []rune(p.Inserted)
	y.text = slices.Replace(y.text, p.Pos, p.Pos+p.Deleted, inserted...)
	y.caret = p.Pos + len(inserted)
	return p
}

func (y *typist) letters(n int) string {
	alphabet := []rune("etaoinshrdlu   \né語🙂")
	word := make([]rune, n)
	for i := range word {
		word[i] = alphabet[y.IntN(len(alphabet))]
	}
	return string(word)
}

func typeAlone(seed uint64) *Trace {
	y := typist{Rand: rand.New(rand.NewPCG(seed, 0))}
	tr := &Trace{Name: "generated"}
	for range generatedTxns {
		tr.Txns = append(tr.Txns, Txn{Patches: []Patch{y.edit()}})
	}
	tr.EndContent = string(y.text)
	return tr
}

// typeTogether gives each typist one side of a bar, so the final text is known without a merge.
func typeTogether(seed uint64) *Trace {
	rng := rand.New(rand.NewPCG(seed, 0))
	typists := [2]typist{{Rand: rng}, {Rand: rng}}
	tr := &Trace{Name: "generated.concurrent", Txns: []Txn{{Patches: []Patch{{Inserted: "|"}}}}}
	var latest, heard [2]int // each typist's last edit, and the last that it has of the other
	left := 0                // the length before the bar, as the second typist knows it

	for agent := 0; len(tr.Txns) < generatedTxns; {
		if rng.IntN(8) == 0 {
			agent = 1 - agent
		}
		other := 1 - agent
		txn := Txn{Parents: []int{latest[agent]}, Agent: agent}

		// Now and then a typist receives the other's edits. The last edit always does, so the trace ends in one head.
		isLast := len(tr.Txns) == generatedTxns-1
		if heard[agent] != latest[other] && (isLast || rng.IntN(10) == 0) {
			heard[agent] = latest[other]
			if heard[other] == latest[agent] { // that edit follows this typist's
				txn.Parents = nil
			}
			txn.Parents = append(txn.Parents, latest[other])
			if agent == 1 {
				left = len(typists[0].text)
			}
		}

		// The second typist's positions lie after the bar.
		p := typists[agent].edit()
		p.Pos += agent * (left + 1)
		txn.Patches = []Patch{p}
		latest[agent] = len(tr.Txns)
		tr.Txns = append(tr.Txns, txn)
	}
	tr.EndContent = string(typists[0].text) + "|" + string(typists[1].text)
	return tr
}

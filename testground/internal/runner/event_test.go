package runner

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

// TestEvents: what is told is heard, and what is not is passed on.
func TestEvents(t *testing.T) {
	var wire bytes.Buffer
	tell := &eventWriter{to: &wire}
	tell.Value("find_time_s", measure.Point{At: 1500 * time.Millisecond, Peer: -1, Value: 0.1})
	tell.Value("two words\nand lines", measure.Point{Peer: 3, Value: 1e300})
	wire.WriteString("v 1")
	tell.event(event{At: time.Second, Text: "line\nbreak", Up: 3})
	wire.WriteString(" 2\nvery odd\n{}x")
	var heard []string
	note := func(v any) {
		b, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		heard = append(heard, string(b))
	}
	err := hear(iotest.OneByteReader(&wire), func(name string, p measure.Point) { note([]any{name, p}) }, func(e event) { note(e) }, func(s string) { note(s) })
	want := `["find_time_s",{"At":1500000000,"Peer":-1,"Value":0.1}]
["two words and lines",{"At":0,"Peer":3,"Value":1e+300}]
{"at":1000000000,"text":"line\nbreak","up":3}
"v 1 2"
"very odd"
"{}x"`
	if got := strings.Join(heard, "\n"); err != nil || got != want {
		t.Errorf("heard\n%s\n%v", got, err)
	}
}

func FuzzHear(f *testing.F) {
	f.Add([]byte(eventPrefix + "v 1 2 3 name\n" + eventPrefix + "{\"at\":1}\nother"))
	f.Add([]byte(eventPrefix + "v 1 2 NaN x\nv\n{"))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := measure.New()
		lines := 0
		err := hear(bytes.NewReader(b),
			func(name string, p measure.Point) { lines++; r.Add(name, p.At, p.Peer, p.Value) },
			func(event) { lines++ }, func(string) { lines++ })
		if want := bytes.Count(b, []byte("\n")); err == nil && lines < want {
			t.Errorf("%d of %d lines are heard", lines, want)
		}
		for _, s := range r.Summaries() {
			if s.Count > 0 && (s.Min > s.P50 || s.P50 > s.Max) {
				t.Errorf("got %+v", s)
			}
		}
	})
}

package discovery

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

func newRand() *rand.Rand { return rand.New(rand.NewPCG(1, 2)) }

// name is the n-th peer.
func name(n int) peer.ID { return peer.ID(fmt.Sprintf("%04d", n)) }

// follow answers every dial for a while, and returns who was dialled how often.
func follow(d *Dials, now time.Time, span time.Duration, reached func(peer.ID) bool) map[peer.ID]int {
	count := make(map[peer.ID]int)
	for end := now.Add(span); now.Before(end); now = now.Add(100 * time.Millisecond) {
		for {
			p, _, ok := d.Begin(now)
			if !ok {
				break
			}
			count[p]++
			d.End(now, p, reached(p))
		}
	}
	return count
}

func never(peer.ID) bool  { return false }
func always(peer.ID) bool { return true }

// TestPatience: who is missed is dialled for a day, ever less often; who is only said to be in a topic, once.
func TestPatience(t *testing.T) {
	d, now := NewDials(newRand()), time.Unix(0, 0)
	d.Want(now, "missed", Missed, time.Second)
	d.Want(now, "heard", Heard, time.Second)
	for _, c := range []struct {
		span        time.Duration
		least, most int
	}{{time.Minute, 8, 30}, {19 * time.Minute, 40, 114}, {40 * time.Minute, 40, 100}, {23 * time.Hour, 100, 400}} {
		dials := follow(d, now, c.span, never)
		if n := dials["missed"]; n < c.least || n > c.most {
			t.Errorf("%d dials within %v from %v on", n, c.span, now.Sub(time.Unix(0, 0)))
		}
		if first := now.Equal(time.Unix(0, 0)); dials["heard"] > 0 != first || dials["heard"] > 1 {
			t.Errorf("who was only heard of is dialled %d times from %v on", dials["heard"], now.Sub(time.Unix(0, 0)))
		}
		now = now.Add(c.span)
	}
	follow(d, now, time.Hour, never)
	if !d.Wake().IsZero() {
		t.Error("somebody is dialled after more than a day")
	}
}

// TestParted: who was reached and is lost again is left alone for a while, but not if it is missed.
func TestParted(t *testing.T) {
	for _, c := range []struct {
		before, why Reason
		met         bool
		after       time.Duration
		want        bool
	}{
		{Missed, Spare, false, time.Minute, false},
		{Missed, Spare, false, resultTime, true},
		{Missed, Missed, false, time.Minute, true},
		{Missed, Heard, false, time.Minute, true},
		{Heard, Heard, false, time.Minute, false},
		{Heard, Heard, true, time.Minute, true},
		{Heard, Heard, false, resultTime, true},
	} {
		d, now := NewDials(newRand()), time.Unix(0, 0)
		d.Want(now, "p", c.before, 0)
		follow(d, now, 2*confirmPause, always)
		now = now.Add(2 * confirmPause)
		if c.met {
			d.Met(now, "p")
		}
		now = now.Add(c.after)
		d.Want(now, "p", c.why, 0)
		if n := follow(d, now, 2*lostAgainPause, always)["p"]; n > 0 != c.want {
			t.Errorf("%+v: %d dials", c, n)
		}
	}
}

// TestConfirm: who is gone again a moment after it was reached is dialled again.
func TestConfirm(t *testing.T) {
	for _, why := range []Reason{Missed, Heard} {
		d, now := NewDials(newRand()), time.Unix(0, 0)
		d.Want(now, "p", why, 0)
		dials := 0
		n := follow(d, now, time.Minute, func(peer.ID) bool { dials++; return dials != 2 })["p"]
		if n != 4 || !d.Wake().IsZero() {
			t.Errorf("%d dials for reason %d, want one, one that fails, one more, and a look", n, why)
		}
	}
}

// TestFlood: whatever is said, few are dialled at a time, few are remembered, and those who are missed
// stay.
func TestFlood(t *testing.T) {
	d, now := NewDials(newRand()), time.Unix(0, 0)
	d.Want(now, "friend", Missed, time.Second)
	for i := range 10_000 {
		d.Want(now, name(i), Heard, 0)
		d.Want(now, name(i+10_000), Spare, 0)
		if len(d.wanted) > wantedMax {
			t.Fatalf("%d peers are waited for", len(d.wanted))
		}
	}
	spares := 0
	for _, w := range d.wanted {
		if w.why == Spare {
			spares++
		}
	}
	if d.wanted["friend"] == nil || spares != sparesMax {
		t.Errorf("%d spares, friend: %v", spares, d.wanted["friend"])
	}
	for running := 0; ; running++ {
		if _, _, ok := d.Begin(now); !ok {
			if running != DialsMax || !d.Wake().IsZero() {
				t.Errorf("%d dials at a time, and the next at %v", running, d.Wake())
			}
			break
		}
	}
	for i := range 3 * resultsMax {
		d.note(now.Add(time.Duration(i)), name(i), result{now.Add(time.Duration(i)), Heard, false})
	}
	if len(d.results) > resultsMax || d.results[name(3*resultsMax-1)].at.IsZero() {
		t.Errorf("%d are remembered", len(d.results))
	}
}

// TestFloodOfMissed: of too many who are missed those go who have been away for the longest time.
func TestFloodOfMissed(t *testing.T) {
	d, now := NewDials(newRand()), time.Unix(0, 0)
	for i := range 2 * wantedMax {
		d.Want(now.Add(time.Duration(i)), name(i), Missed, time.Second)
	}
	for i := range 2 * wantedMax {
		if _, wanted := d.wanted[name(i)]; wanted != (i >= wantedMax) {
			t.Fatalf("the %d. is waited for: %v", i, wanted)
		}
	}
	d.Want(now, "heard", Heard, 0)
	if d.wanted["heard"] != nil {
		t.Error("one who was missed went for one who is only said to be there")
	}
}

// TestChoose: liars of whom there are many do not keep those who are there from being dialled.
func TestChoose(t *testing.T) {
	d, now := NewDials(newRand()), time.Unix(0, 0)
	var heard []peer.ID
	for i := range 100 {
		heard = append(heard, name(i))
	}
	tried := make(map[peer.ID]int)
	for round := range 10 {
		chosen := d.Choose(now, heard, 10)
		if len(chosen) != 10 {
			t.Fatalf("%d chosen in round %d", len(chosen), round)
		}
		for _, p := range chosen {
			tried[p]++
			d.Want(now, p, Heard, 0)
		}
		follow(d, now, time.Second, never)
		now = now.Add(time.Second)
	}
	if len(tried) != len(heard) {
		t.Errorf("%d of %d were tried in ten rounds of ten", len(tried), len(heard))
	}
	d.Want(now, name(7), Heard, 0)
	follow(d, now, 2*confirmPause, always)
	if slices.Contains(d.Choose(now, heard, 100), name(7)) {
		t.Error("somebody is chosen again who was reached and is not in the topic")
	}
}

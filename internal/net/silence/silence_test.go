package silence

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// script drives a machine as package liveness does. Its waits end at once, unless the path is down.
type script struct {
	Machine
	began, now time.Time
	conns      []Conn
	pathDown   bool
	log        []string
}

func newScript(conns ...Conn) *script {
	s := &script{began: time.Unix(1e9, 0)}
	s.now = s.began
	for _, c := range conns {
		s.open(c)
	}
	return s
}

func (s *script) open(c Conn) {
	c.Opened = s.now
	s.conns = append(s.conns, c)
	s.tell(Opened, c.ID)
}

func (s *script) tell(kind EventKind, conn string) {
	for _, a := range s.Step(s.now, s.conns, Event{kind, conn}) {
		note := func(verb string) { s.log = append(s.log, fmt.Sprint(s.now.Sub(s.began), " ", verb, " ", a.Conn)) }
		switch a.Kind {
		case Probe:
			note("probe")
		case AwaitQueue, AwaitPath:
			if a.Kind == AwaitQueue || !s.pathDown {
				s.tell(Confirmed, a.Conn)
			}
		case CloseDead:
			note("dead")
			s.conns = slices.DeleteFunc(s.conns, func(c Conn) bool { return c.ID == a.Conn })
			s.tell(Look, "")
		case Repunch:
			note("repunch")
		}
	}
}

// until lets the time pass up to a second of the script.
func (s *script) until(second int) *script {
	end := s.began.Add(time.Duration(second) * time.Second)
	for next := s.Next(); !next.IsZero() && !next.After(end); next = s.Next() {
		s.now = next
		s.tell(Look, "")
	}
	s.now = end
	return s
}

func TestVerdicts(t *testing.T) {
	plain, pinged := Conn{ID: "a"}, Conn{ID: "a", Pinged: true}
	expect := func(s *script) { s.until(10).tell(Expect, "") }
	hold := func(s *script) { s.tell(Hold, "") }
	replace := func(fresh Conn) func(*script) {
		return func(s *script) {
			s.until(10).open(fresh)
			s.tell(Answered, fresh.ID)
		}
	}

	for _, c := range []struct {
		name string
		conn Conn
		play func(*script)
		want string
	}{
		{"nobody waits", plain, func(*script) {}, ""},
		{"a wait for a moving peer", plain, func(s *script) { s.until(1).tell(Expect, "") }, ""},
		{"a wait", plain, expect, "10s probe a, 14s dead a"},
		{"a wait behind the peer's full queue", Conn{ID: "a", Reached: true}, expect, "10s probe a, 20s dead a"},
		{"a wait on a full line", Conn{ID: "a", Delay: 8 * time.Second}, expect, "10s probe a, 22s dead a"},
		{"a wait on a long line", Conn{ID: "a", MinRTT: time.Second}, expect, "10s probe a, 30s dead a"},
		{"a queue that fills meanwhile", plain, func(s *script) { expect(s); s.conns[0].Delay = 8 * time.Second }, "10s probe a, 22s dead a"},
		{"a last byte during the probe", plain, func(s *script) {
			expect(s)
			s.conns[0].Heard, s.conns[0].Moved = s.now.Add(time.Second), true
			s.until(14).conns[0].Moved = false
			s.tell(Expect, "")
		}, "10s probe a, 14s probe a, 18s dead a"},
		{"data instead of the answer", plain, func(s *script) { expect(s); s.conns[0].Moved = true }, "10s probe a"},
		{"a ping without an answer", pinged, func(*script) {}, "31s probe a, 41s dead a"},
		{"a wait during that probe", pinged, func(s *script) { s.until(32).tell(Expect, "") }, "31s probe a, 36s dead a"},

		{"a relay", plain, hold, "5s probe a, 9s dead a"},
		{"a relay with circuits", Conn{ID: "a", Relaying: true}, hold, "5s probe a, 17s dead a"},
		{"a released relay", plain, func(s *script) { hold(s); s.tell(Release, "") }, ""},
		{"a relay in an outage", plain, func(s *script) { s.pathDown = true; hold(s) }, "5s probe a"},
		{"a relay in a long outage", pinged, func(s *script) { s.pathDown = true; hold(s) }, "5s probe a, 31s probe a, 41s dead a"},
		{"a wait in its outage", plain, func(s *script) { s.pathDown = true; hold(s); expect(s) }, "5s probe a, 10s probe a, 14s dead a"},

		{"a newer connection", plain, replace(Conn{ID: "b"}), "10s probe b, 10s probe a, 11s dead a"},
		{"a newer one, past a proxy", Conn{ID: "a", Reached: true}, replace(Conn{ID: "b"}), "10s probe b, 10s probe a, 11s dead a"},
		{"both have dialled", plain, func(s *script) { s.open(Conn{ID: "b"}); s.tell(Answered, "b") }, "0s probe b, 0s probe a, 4s dead a"},
		{"a test of the path", plain, func(s *script) { s.until(10).open(Conn{ID: "b"}); s.tell(Refused, "b") }, "10s probe b"},
		{"a punched hole", Conn{ID: "a", Relayed: true}, replace(Conn{ID: "b"}), ""},
		{"back by a relay", plain, replace(Conn{ID: "b", Relayed: true, Inbound: true}), "10s probe b, 10s probe a, 11s dead a, 11s repunch b"},
		{"abandoned", Conn{ID: "a", Relayed: true}, func(s *script) { s.until(10).open(Conn{ID: "b"}); s.tell(Abandoned, "b") }, "10s dead a"},
		{"abandoned, of one age", Conn{ID: "a", Relayed: true}, func(s *script) { s.open(Conn{ID: "b"}); s.tell(Abandoned, "b") }, ""},
	} {
		s := newScript(c.conn)
		c.play(s)
		if got := strings.Join(s.until(100).log, ", "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

// Under any order of events a connection has one probe at a time, and dies only after one in silence.
func TestInvariants(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		var m Machine
		var conns []Conn
		now, probed := time.Unix(1e9, 0), make(map[string]time.Time)
		for step := range 200 {
			now = now.Add(time.Duration(r.IntN(3000)) * time.Millisecond)
			e := Event{Kind: EventKind(r.IntN(int(Abandoned)))}
			if e.Kind == Opened {
				conns = append(conns, Conn{ID: fmt.Sprint(step), Opened: now, Pinged: r.IntN(2) == 0, Relayed: r.IntN(4) == 0})
				e.Conn = fmt.Sprint(step)
			} else if len(conns) > 0 {
				e.Conn = conns[r.IntN(len(conns))].ID
			}
			if len(conns) > 0 && r.IntN(4) == 0 {
				conns[r.IntN(len(conns))].Heard = now
			}
			if r.IntN(12) == 0 && len(conns) > 0 {
				conns = conns[1:]
			}

			var stopped time.Time // when the probe of the last Stop began
			for _, a := range m.Step(now, conns, e) {
				began, isProbed := probed[a.Conn]
				i := slices.IndexFunc(conns, func(c Conn) bool { return c.ID == a.Conn })
				valid := i >= 0
				switch a.Kind {
				case Probe:
					valid, probed[a.Conn] = valid && !isProbed, now
				case AwaitQueue, AwaitPath:
					valid = valid && isProbed
				case Stop:
					valid, stopped = isProbed, began
					delete(probed, a.Conn)
				case CloseDead:
					valid = valid && !stopped.IsZero() && !conns[i].Heard.After(stopped) && now.Sub(stopped) >= replacedTime
				}
				if !valid {
					t.Fatalf("seed %d, step %d: event %v leads to action %v", seed, step, e, a)
				}
			}
			if next := m.Next(); !next.IsZero() && !next.After(now) {
				t.Fatalf("seed %d, step %d: the next look is overdue", seed, step)
			}
			if m.Idle() && len(probed) > 0 {
				t.Fatalf("seed %d, step %d: idle during a probe", seed, step)
			}
		}
	}
}

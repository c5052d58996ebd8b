package nat_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/netns/nat"
)

var (
	began  = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	router = netip.MustParseAddr("20.0.0.7")
	laptop = netip.MustParseAddrPort("192.168.0.2:4101")
	phone  = netip.MustParseAddrPort("192.168.0.3:4101")
	alice  = netip.MustParseAddrPort("20.1.0.7:4101")
	bob    = netip.MustParseAddrPort("20.2.0.7:4101")
	bob2   = netip.MustParseAddrPort("20.2.0.7:4102")
)

// step is a packet of a script, and what becomes of it.
type step struct {
	after time.Duration // since the step before
	out   bool
	who   netip.AddrPort // of those inside
	with  netip.AddrPort
	flags string // of TCP: S, F or R
	ok    bool
}

// play sends packets through a router, for UDP and TCP. What comes in goes to the port that the last
// packet out of that machine had.
func play(t *testing.T, o nat.Options, tcp bool, script []step) nat.Count {
	t.Helper()
	table, now := nat.New(router, o), began
	at := make(map[netip.AddrPort]netip.AddrPort) // inside → outside
	for i, s := range script {
		now = now.Add(s.after)
		p := nat.Packet{TCP: tcp, From: s.who, To: s.with, Begins: s.flags == "S", Ends: s.flags == "F", Breaks: s.flags == "R"}
		if s.out {
			from, ok := table.Out(now, p)
			if ok != s.ok || ok && from.Addr() != router {
				t.Errorf("step %d: comes out from %s, %t; want %t", i, from, ok, s.ok)
			}
			at[s.who] = from
			continue
		}
		p.From, p.To = s.with, at[s.who]
		to, ok := table.In(now, p)
		if ok != s.ok || ok && to != s.who {
			t.Errorf("step %d: comes in to %s, %t; want %t", i, to, ok, s.ok)
		}
	}
	return table.Count(now)
}

func out(who, with netip.AddrPort) step { return step{out: true, who: who, with: with, ok: true} }
func in(who, with netip.AddrPort) step  { return step{who: who, with: with, ok: true} }
func no(s step) step                    { s.ok = false; return s }
func later(d time.Duration, s step) step {
	s.after = d
	return s
}
func flagged(flags string, s step) step { s.flags = flags; return s }

func TestFilter(t *testing.T) {
	for name, o := range map[string]nat.Options{"cone": {}, "carrier": {Renumbers: true}, "symmetric": {Symmetric: true}} {
		for _, tcp := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				count := play(t, o, tcp, []step{
					out(laptop, alice), in(laptop, alice),
					no(in(laptop, bob)),                                  // who was not asked
					out(phone, bob), in(phone, bob), no(in(phone, bob2)), // another port of one who was
					no(in(phone, alice)), no(in(laptop, bob)),
					no(out(laptop, netip.AddrPortFrom(router, 4101))), // itself, from outside
				})
				if count.Open != 2 || count.Most != 2 || count.All != 2 {
					t.Errorf("counts %+v, want two connections", count)
				}
			})
		}
	}
}

// One port for all, or one for each.
func TestMapping(t *testing.T) {
	for name, tt := range map[string]struct {
		o          nat.Options
		same, keep bool
	}{
		"cone":      {nat.Options{}, true, true},
		"carrier":   {nat.Options{Renumbers: true}, true, false},
		"symmetric": {nat.Options{Symmetric: true}, false, false},
	} {
		table := nat.New(router, tt.o)
		a, _ := table.Out(began, nat.Packet{From: laptop, To: alice})
		b, _ := table.Out(began, nat.Packet{From: laptop, To: bob})
		again, _ := table.Out(began.Add(time.Second), nat.Packet{From: laptop, To: alice})
		other, _ := table.Out(began, nat.Packet{From: phone, To: alice})
		if a != again || (a == b) != tt.same || (a.Port() == laptop.Port()) != tt.keep || other == a {
			t.Errorf("%s: to Alice from %s, then from %s, to Bob from %s; the phone from %s", name, a, again, b, other)
		}
	}
}

func TestTimeouts(t *testing.T) {
	for name, tt := range map[string]struct {
		tcp    bool
		script []step
	}{
		"UDP without an answer": {false, []step{out(laptop, alice), later(30*time.Second, in(laptop, alice))}},
		"and too late":          {false, []step{out(laptop, alice), later(31*time.Second, no(in(laptop, alice)))}},
		"UDP that goes on":      {false, []step{out(laptop, alice), in(laptop, alice), later(2*time.Minute, in(laptop, alice)), later(121*time.Second, no(in(laptop, alice)))}},
		"TCP that goes on":      {true, []step{flagged("S", out(laptop, alice)), flagged("S", in(laptop, alice)), later(time.Hour, in(laptop, alice))}},
		"TCP that has ended":    {true, []step{out(laptop, alice), flagged("F", in(laptop, alice)), later(time.Minute, in(laptop, alice)), later(121*time.Second, no(in(laptop, alice)))}},
		"TCP that was reset":    {true, []step{out(laptop, alice), flagged("R", in(laptop, alice)), later(11*time.Second, no(in(laptop, alice)))}},
		"TCP that begins again": {true, []step{out(laptop, alice), flagged("R", in(laptop, alice)), flagged("S", out(laptop, alice)), in(laptop, alice), later(time.Hour, in(laptop, alice))}},
	} {
		t.Run(name, func(t *testing.T) { play(t, nat.Options{}, tt.tcp, tt.script) })
	}
	count := play(t, nat.Options{}, false, []step{out(laptop, alice), out(laptop, bob), later(time.Hour, out(laptop, alice))})
	if count.Open != 1 || count.Most != 2 || count.All != 3 {
		t.Errorf("counts %+v, want 1 of 3, and 2 at a time", count)
	}
}

func TestNoUDP(t *testing.T) {
	o := nat.Options{NoUDP: true}
	play(t, o, false, []step{no(out(laptop, alice))})
	play(t, o, true, []step{out(laptop, alice), in(laptop, alice)})
}

// A machine that asks for ever more gets no more than there is.
func TestFull(t *testing.T) {
	for _, o := range []nat.Options{{}, {Symmetric: true}} {
		table := nat.New(router, o)
		let := 0
		for i := range 100_000 {
			to := netip.AddrPortFrom(netip.AddrFrom4([4]byte{20, 3, byte(i >> 8), byte(i)}), uint16(1+i>>16))
			if _, ok := table.Out(began, nat.Packet{From: laptop, To: to}); ok {
				let++
			}
		}
		if most := table.Count(began).Most; let != most || most < 30_000 || most > 1<<16 {
			t.Errorf("%+v: %d of 100000 are let out, and %d remembered", o, let, most)
		}
		if _, ok := table.Out(began.Add(time.Minute), nat.Packet{From: laptop, To: alice}); !ok {
			t.Errorf("%+v: nobody is let out a minute later", o)
		}
	}
}

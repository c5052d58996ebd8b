package swarm_test

import (
	"flag"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/script"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the scripts in testdata; be able to explain every line that changes")

// TestScripts plays the scripts in testdata, which specify the machine. Each is about one DAG with
// leaves of 256 KiB. A line is a command, and the machine's actions stand indented below it.
//
//	store all|none COUNT    what the store holds of the DAG, and how many leaves that has
//	limit BYTES             the upload limit per second
//	up PEER...              down PEER          fetch          wait TIME          prefer PEER
//	written PEER            the oldest write to the peer ends
//	PEER VERB [NUMBER...]   the peer sends something:
//	                        open, request, cancel, got    on its own channel
//	                        have, nodes, leaf, corrupt    on ours
//	                        gone, cancelled, late         a Miss on ours
//	                        sending BYTES LEFT            a part of a leaf
//	                        allow BYTES, idle, ping, pong CLOCK
//
// Round trips take 50 ms. Control frames are written, and the store answers, at once.
func TestScripts(t *testing.T) {
	script.Run(t, *rewrite, func(t *testing.T, out io.Writer) func([]string) {
		p := play(t, out)
		return func(words []string) { p.command(words[0], words[1:]) }
	})
}

// player is a machine under a script.
type player struct {
	*node
	t        *testing.T
	elapsed  time.Duration
	channels map[peer.ID]uint32 // that the machine opened
	writes   map[peer.ID][]uint64
	out      io.Writer
}

// play returns a player that has run the lines.
func play(t *testing.T, out io.Writer, lines ...string) *player {
	p := &player{t: t, out: out, channels: make(map[peer.ID]uint32), writes: make(map[peer.ID][]uint64)}
	for _, line := range lines {
		words := strings.Fields(line)
		p.command(words[0], words[1:])
	}
	return p
}

func (p *player) number(word string) int {
	n, err := strconv.Atoi(word)
	if err != nil {
		p.t.Fatal(err)
	}
	return n
}

func (p *player) command(verb string, args []string) {
	switch verb {
	case "store":
		p.node = newSim(p.t, 1, p.number(args[1]), 256<<10).node(0, 0)
		if args[0] == "all" {
			p.fillUp()
		}
	case "limit":
		p.step(engine.Limits{Up: int64(p.number(args[0]))})
	case "up":
		for _, id := range args {
			p.step(engine.Peer{Swarm: true, ID: peer.ID(id), RTT: 50 * ms})
		}
	case "prefer":
		p.step(engine.Peer{Swarm: true, ID: peer.ID(args[0]), RTT: 50 * ms, Preferred: true})
	case "down":
		p.step(engine.Peer{ID: peer.ID(args[0])})
	case "fetch":
		p.step(fetch.DAG{Session: 1, Root: p.s.root})
	case "written":
		id := peer.ID(args[0])
		p.step(swarm.Served{Peer: id, Seq: p.writes[id][0]})
		p.writes[id] = p.writes[id][1:]
	case "wait":
		d, err := time.ParseDuration(args[0])
		if err != nil {
			p.t.Fatal(err)
		}
		end := p.elapsed + d
		for next := p.Engine.Next(); !next.IsZero() && next.Sub(p.s.Now()) <= end; next = p.Engine.Next() {
			p.elapsed = next.Sub(p.s.Now())
			p.step(engine.Wake{})
		}
		p.elapsed = end
	default:
		p.step(p.message(peer.ID(verb), args[0], args[1:]))
	}
}

func missNames() map[frame.MissReason]string {
	return map[frame.MissReason]string{
		frame.MissGone: "gone", frame.MissCancelled: "cancelled", frame.MissLate: "late",
		frame.MissChoked: "choked", frame.MissElsewhere: "elsewhere",
	}
}

func (p *player) message(from peer.ID, verb string, args []string) any {
	var list []frame.Range
	n, ours := 0, p.channels[from]
	for _, word := range args {
		n = p.number(word)
		list = append(list, frame.Range{First: n, Count: 1})
	}
	switch verb {
	case "nodes":
		p.Keep(p.s.Root)
		return swarm.Indexed{Peer: from, Channel: ours, Leaves: p.s.Cids()[1:], Nodes: 1, Pushed: n}
	case "leaf":
		return swarm.Leaf{Peer: from, Channel: ours, Number: n, Block: p.s.Leaves[n]}
	case "sending":
		return swarm.Receiving{Peer: from, Size: p.number(args[0]), Left: n}
	case "corrupt":
		return swarm.Corrupt{Peer: from, Channel: ours, Number: n}
	}
	frames := map[string]frame.Frame{
		"open":    frame.Open{Channel: 1, Root: p.s.root},
		"request": frame.Request{Channel: 1, Ranges: list},
		"cancel":  frame.Cancel{Channel: 1, Ranges: list},
		"got":     frame.Got{Channel: 1, Ranges: list},
		"have":    frame.Have{Channel: ours, Ranges: list},
		"allow":   frame.Allow{Size: n},
		"idle":    frame.Idle{},
		"ping":    frame.Ping{},
		"pong":    frame.Pong{Clock: int64(n)},
	}
	for reason, name := range missNames() {
		frames[name] = frame.Miss{Channel: ours, Reason: reason, Ranges: list}
	}
	if frames[verb] == nil {
		p.t.Fatalf("unknown verb %q", verb)
	}
	return swarm.Frames{Peer: from, Frames: []frame.Frame{frames[verb]}}
}

func (p *player) printf(format string, args ...any) {
	fmt.Fprintf(p.out, "\t%-7v %s\n", p.elapsed.Round(ms), fmt.Sprintf(format, args...))
}

func (p *player) step(e any) {
	var next []any
	for _, a := range p.Engine.Step(p.s.Now().Add(p.elapsed), e) {
		switch a := a.(type) {
		case swarm.Send:
			for _, f := range a.Frames {
				p.printf("to %s: %s", string(a.Peer), p.describe(a.Peer, f))
			}
			next = append(next, swarm.Sent{Peer: a.Peer})
		case swarm.Load:
			next = append(next, p.Load(a))
		case swarm.Serve:
			p.printf("to %s: leaves %v", string(a.Peer), a.Numbers)
			p.writes[a.Peer] = append(p.writes[a.Peer], a.Seq)
		case fetch.Deliver:
			p.printf("deliver")
			next = append(next, engine.Held{Blocks: []machine.Sized{{Cid: a.Block.Cid(), Size: a.Block.Size()}}})
		case fetch.Probe: // the peers of a script are alive
		case machine.Report:
			p.printf("report %s: %s", string(a.Peer), a.Fault)
		case machine.Ban:
			p.printf("ban %s", string(a.Peer))
		default:
			p.printf("%s", typeName(a))
		}
	}
	if err := p.Engine.Invariants(); err != nil {
		p.t.Fatalf("after %T: %v", e, err)
	}
	for _, e := range next {
		p.step(e)
	}
}

func (p *player) describe(to peer.ID, f frame.Frame) string {
	switch f := f.(type) {
	case frame.Open:
		p.channels[to] = f.Channel
		if f.Nodes {
			return "open, with nodes"
		}
	case frame.Request:
		return fmt.Sprint("request ", numbersOf(f.Ranges))
	case frame.Cancel:
		return fmt.Sprint("cancel ", numbersOf(f.Ranges))
	case frame.Have:
		return fmt.Sprint("have ", numbersOf(f.Ranges))
	case frame.Got:
		return fmt.Sprint("got ", numbersOf(f.Ranges))
	case frame.Miss:
		return fmt.Sprint(missNames()[f.Reason], " ", numbersOf(f.Ranges))
	case frame.Pong:
		return fmt.Sprint("pong ", f.Clock)
	case frame.Allow:
		return fmt.Sprint("allow ", f.Size)
	}
	return typeName(f)
}

func typeName(v any) string {
	_, name, _ := strings.Cut(fmt.Sprintf("%T", v), ".")
	return strings.ToLower(name)
}

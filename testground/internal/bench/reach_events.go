package bench

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/bench/reach"
	"github.com/p2pnode/p2pnode/testground/internal/report"
)

const (
	eventUp   = 1_000_000 // bits per second: slow, so that many labs fit on one core
	eventSize = 3_000_000 // bytes of the file
	eventDoc  = 2_000_000 // bytes of the document that is opened
	stallGoal = 15        // seconds

	restartGap = 20 * time.Second
	outageGap  = 45 * time.Second // longer than QUIC's idle timeout
	addressGap = 5 * time.Second  // shorter: both ends still believe in their connections
)

// eventSheet is every fault with every load, punched and relayed.
func eventSheet() sheet {
	s := sheet{name: "events", title: "## Events during a transfer", runs: 1, jobs: 18, rtt: reachRTT, section: (*reachSuite).events}
	s.tell = func(l reachCase, r reach.Result) string { return strings.Join(l.eventCells([]reach.Result{r}), "; ") }
	sizes := map[reach.Load]int{reach.File: eventSize, reach.DocOpen: eventDoc}
	for _, load := range []reach.Load{reach.File, reach.DocOpen, reach.Edits} {
		for _, e := range []reach.Event{
			{Fault: reach.Restart, At: reach.Sharer, Gap: restartGap},
			{Fault: reach.Restart, At: reach.Receiver, Gap: restartGap},
			{Fault: reach.Restart, At: reach.Relay, Gap: restartGap},
			{Fault: reach.Outage, At: reach.Sharer, Gap: outageGap},
			{Fault: reach.Outage, At: reach.Receiver, Gap: outageGap},
			{Fault: reach.Sleep, At: reach.Sharer, Gap: outageGap},
			{Fault: reach.Sleep, At: reach.Receiver, Gap: outageGap},
			{Fault: reach.NewAddress, At: reach.Sharer, Gap: addressGap},
			{Fault: reach.NewAddress, At: reach.Receiver, Gap: addressGap},
		} {
			for _, how := range []string{reach.Punched, reach.Relayed} {
				e := e
				e.Load, e.Size, e.Up, e.Relayed = load, sizes[load], eventUp, how == reach.Relayed
				s.cases = append(s.cases, reachCase{
					name:  fmt.Sprintf("%s, %s of the %s, %s", load, e.Fault, e.At, how),
					trial: func(string) reach.Trial { return e }, event: &e, alone: true,
				})
			}
		}
	}
	return s
}

// mustWait reports whether a command is awake and stalled for long enough that it has to say so.
func mustWait(e *reach.Event) bool {
	asleep := e.Fault == reach.Sleep && e.At == reach.Receiver
	untouched := e.At == reach.Relay && !e.Relayed
	return e.Load != reach.Edits && e.Gap >= restartGap && !asleep && !untouched
}

// eventCells are the columns of a row: completed, waiting shown, stall, relay's bytes and verdict.
// The worst run counts.
func (l reachCase) eventCells(runs []reach.Result) []string {
	if len(runs) == 0 {
		return []string{"–", "–", "–", "–", "no result"}
	}

	var stalls []float64
	var carried int64
	var waited int
	var missed []string
	for _, r := range runs {
		if r.Waited {
			waited++
		}
		if r.Failure != "" {
			missed = []string{cell(r.Failure)}
			continue
		}
		stalls, carried = append(stalls, r.Stall), max(carried, r.Carried)
	}

	cells := []string{fmt.Sprintf("%d of %d", len(stalls), len(runs)), "–", "–", "–"}
	if waited > 0 || mustWait(l.event) {
		cells[1] = fmt.Sprintf("%d of %d", waited, len(runs))
	}
	if len(stalls) > 0 {
		cells[2], cells[3] = fmt.Sprintf("%.1f", slices.Max(stalls)), fmt.Sprint(carried/1000)
		if slices.Max(stalls) > stallGoal {
			missed = append(missed, "time")
		}
		if mustWait(l.event) && waited < len(runs) {
			missed = append(missed, "silent")
		}
		// Two thirds of a file were left: a relay that carried over half was not replaced by a hole.
		relayed := slices.ContainsFunc(runs, func(r reach.Result) bool { return r.How == reach.Relayed })
		carriedMost := l.event.Load == reach.File && carried > int64(l.event.Size/2)
		if !l.event.Relayed && (relayed || carriedMost) {
			missed = append(missed, "not punched")
		}
	}

	return append(cells, verdictOf(missed))
}

func verdictOf(missed []string) string {
	if len(missed) == 0 {
		return "holds"
	}
	return "missed: " + strings.Join(missed, ", ")
}

// events is the table of events in Markdown.
func (t *reachSuite) events() string {
	head := fmt.Sprintf("%s\n\n%s round trip, %d Mbit/s up. `go run ./testground reach -table events`\n", t.title, t.rtt, eventUp/1_000_000)
	table := report.NewTable("load, event, path", "completed:", "showed waiting:", "moves after, s:", "relay, kB:", "")
	compared := slices.ContainsFunc(t.cases, func(l reachCase) bool { return len(t.results[l.name+before]) > 0 })
	if compared {
		table.Columns = append(table.Columns, "before: completed:", "moves after, s:")
	}
	for _, l := range t.cases {
		cells := l.eventCells(t.results[l.name+reach.Ours])
		if old := l.eventCells(t.results[l.name+before]); compared {
			cells = append(cells, old[0], old[2])
		}
		table.Add(append([]string{l.name}, cells...)...)
	}
	return head + table.String() + t.footer(eventMethod)
}

const eventMethod = `The goal: every run completes with nothing retyped, reports that it is waiting, and moves within 15 s of the path's
return; a punched path is punched again. The worst run counts.

- The sharer's daemon is behind a cone NAT and has joined by a relay. The receiver has only the ticket. Its NAT is a cone
  (punched) or symmetric (relayed). It runs a daemon for documents and for its own restart.
- The event comes after a third of a 3 MB file, or of the first "doc open" of a 2 MB document; an edit in each direction
  must follow that. In the rows of edits the document is open, and each side edits during the event or on its return.
- A restart is SIGTERM, SIGKILL after 3 s, and a launch 20 s later. An outage drops all packets for 45 s, and the router forgets its connections.
  Sleep is SIGSTOP and dropped packets for 45 s; unlike real sleep, it lets the monotonic clock run on. A new address
  follows an outage of 5 s.
- "Moves after" is the longest wait for the next 100 kB after the path's return, of which the link takes 0.8 s; for
  edits, the time until both sides have both. "Relay" is what the relay sent after the return; about 2,000 kB of the file were left.
- Waiting need not be shown by a sleeping command, for 5 s, or when a punched path loses only its relay.`

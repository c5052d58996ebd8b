package runner

import (
	"fmt"
	"regexp"
	"strings"
)

const (
	traceMax      = 4 << 20 // bytes that are kept of a run's last output
	shortLinesMax = 30      // of a trace in a report
)

// crash summarizes a panic's trace.
type crash struct {
	what  string // its first line: why the process ended
	peer  string // "peer 7", or empty
	short string // the first goroutine
}

var (
	crashLine = regexp.MustCompile(`(?m)^(panic|fatal error|runtime: program exceeds|SIGQUIT|runtime error|WARNING: DATA RACE)[^\n]*`)
	peerLabel = regexp.MustCompile(`(?m)^goroutine \d+ [^\n]*\] \{(?:[^\n]*, )?peer: (\d+)`)
)

// readTrace finds a panic in a process's last output.
func readTrace(text string) (crash, bool) {
	at := crashLine.FindStringIndex(text)
	if at == nil {
		return crash{}, false
	}
	c := crash{what: strings.TrimSpace(text[at[0]:at[1]])}
	trace := text[at[0]:]
	c.what = strings.TrimSuffix(c.what, " [recovered, repanicked]")
	c.short = short(trace)
	if others := strings.Index(trace, "\n\ngoroutine "); others >= 0 {
		if second := strings.Index(trace[others+2:], "\n\ngoroutine "); second >= 0 {
			c.short = short(trace[:others+2+second+1])
		}
	}
	// The goroutine that panicked is listed first. A bubble that cannot end lists its remaining goroutines. Either way,
	// take the first one with a peer's label.
	if m := peerLabel.FindStringSubmatch(trace); m != nil {
		c.peer = "peer " + m[1]
	}
	return c, true
}

// busy returns the running and runnable goroutines of a dump: such a goroutine in a bubble stops its clock. If there is
// none, all wait for something outside the bubble, and busy returns the start of the dump.
func busy(dump string) string {
	found := filter(strings.Split(dump, "\n\n"), func(stack string) bool {
		return strings.Contains(header(stack), "[runn") && !strings.Contains(stack, ".dumpOnQuit")
	})
	if len(found) == 0 {
		return short(dump)
	}
	return short(strings.Join(found, "\n\n") + "\n")
}

// short truncates a trace to shortLinesMax lines.
func short(trace string) string {
	lines := strings.SplitAfter(trace, "\n")
	if len(lines) <= shortLinesMax {
		return trace
	}
	return strings.Join(lines[:shortLinesMax], "") + fmt.Sprintf("… %d more lines\n", len(lines)-shortLinesMax)
}

// crashStart returns where a crash begins in a line that a scenario may have left unfinished, or -1.
func crashStart(line string) int {
	for _, start := range []string{"panic: ", "fatal error: ", "SIGQUIT: ", "WARNING: DATA RACE"} {
		if at := strings.Index(line, start); at >= 0 && line[0] != '\t' { // nested panics are indented
			return at
		}
	}
	return -1
}

// tail passes on a process's standard error, but holds back text that may be its final crash. It keeps the first
// traceMax bytes or so of that and counts the rest, because the start of a trace matters most.
type tail struct {
	pass   func(text string)
	before string // output that preceded text on its first line
	text   []byte
	traced bool // text has a stack, so it is more than a log line
	rest   int
}

func (t *tail) line(line string) {
	if at := crashStart(line); at >= 0 {
		t.flush()
		t.before, line = line[:at], line[at:]
	} else if full := len(t.text) >= traceMax; full && t.traced {
		t.rest += len(line) + 1
		return
	} else if full || t.text == nil {
		t.flush()
		t.pass(line)
		return
	}
	t.traced = t.traced || strings.HasPrefix(line, "goroutine ")
	t.text = append(append(t.text, line...), '\n')
}

// flush passes on held text that has turned out not to be a crash.
func (t *tail) flush() {
	if t.text != nil {
		t.pass(t.before + string(t.text))
	}
	if t.rest > 0 {
		t.pass(fmt.Sprintf("… %d more bytes", t.rest))
	}
	*t = tail{pass: t.pass}
}

package runner

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"
)

const (
	plainTime  = 30 * time.Second       // between progress lines, if the output is not a terminal
	redrawTime = 150 * time.Millisecond // between redraws on a terminal
)

// Progress shows how far a run is: as one redrawn line on a terminal, and as occasional lines elsewhere. Call its
// methods from one goroutine, except note.
type Progress struct {
	to       io.Writer // nil shows nothing
	terminal bool
	peers    int
	began    time.Time
	journal  *journal // gets the lines too; may be nil

	drawn  time.Time
	values int

	mu   sync.Mutex // keeps lines whole, and guards the following
	line bool       // an unfinished progress line is on the screen
}

func (c CLI) progress(j Job) *Progress {
	now := time.Now()
	return &Progress{to: c.Errs, terminal: c.terminal, peers: j.Peers, began: now, drawn: now}
}

// tick shows the simulated time and the number of running peers.
func (p *Progress) tick(at time.Duration, up int) {
	every := plainTime
	if p.terminal {
		every = redrawTime
	}
	if p.to == nil || time.Since(p.drawn) < every {
		return
	}
	p.drawn = time.Now()
	wall := time.Since(p.began)
	text := fmt.Sprintf("%.0f s simulated in %.0f s (%.1f×), %d of %d peers running, %d values",
		at.Seconds(), wall.Seconds(), at.Seconds()/max(wall.Seconds(), 0.001), up, p.peers, p.values)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.terminal {
		p.line = true
		fmt.Fprint(p.to, "\r\x1b[K", text)
	} else {
		fmt.Fprintln(p.to, text)
	}
}

// log prints a scenario's message.
func (p *Progress) log(at time.Duration, text string) {
	p.note(fmt.Sprintf("%s%s (%.1f s of real time)", stamp(at), text, time.Since(p.began).Seconds()))
}

// note writes a line of its own.
func (p *Progress) note(text string) {
	text = strings.TrimRight(text, "\n")
	if p.journal != nil {
		p.journal.log([]byte(text))
	}
	if p.to == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done()
	fmt.Fprintln(p.to, text)
}

// done erases the progress line.
func (p *Progress) done() {
	if p.line {
		fmt.Fprint(p.to, "\r\x1b[K")
		p.line = false
	}
}

func isTerminal(f *os.File) bool {
	return term.IsTerminal(int(f.Fd())) && os.Getenv("TERM") != "dumb"
}

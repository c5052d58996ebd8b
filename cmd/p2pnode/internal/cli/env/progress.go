package env

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
	"golang.org/x/term"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/terminal"
)

const (
	barInterval   = 100 * time.Millisecond
	plainInterval = 10 * time.Second
	barWidth      = 24
)

// Meter shows a transfer's progress on standard error: a bar on a terminal, periodic lines with --progress=plain, and
// otherwise nothing.
type Meter struct {
	label   string
	start   time.Time
	Bytes   atomic.Int64
	Total   atomic.Int64 // 0: unknown
	peers   atomic.Int64 // -1: the node has reported no count
	told    atomic.Pointer[control.Progress]
	speed   speedometer // of the received bytes
	ended   atomic.Bool
	Shown   bool
	waiting *waiting // may be nil

	stopOnce sync.Once
	stop     func()
}

// StartMeter starts a display, which the caller must end.
func (a *Env) StartMeter(label string) *Meter {
	m := &Meter{label: Display(label), start: time.Now(), stop: func() {}, waiting: &a.waiting}
	m.peers.Store(-1)
	switch {
	case a.Quiet || a.JSON || a.progress == "none":
	case a.progress == "plain":
		m.Shown = true
		m.plain(a.Stderr)
	case a.canDraw():
		m.Shown = true
		a.waiting.bar.Store(true)
		m.bar(terminal.Raw(a.Stderr))
	}
	return m
}

// ShowsProgress reports whether progress belongs on standard error.
func (a *Env) ShowsProgress() bool {
	return a.showsLine() || (a.progress == "plain" && !a.Quiet && !a.JSON)
}

// terminalOf returns the terminal that w writes to, or nil.
func terminalOf(w io.Writer) *os.File {
	w = terminal.Raw(w)
	if outlet, ok := w.(*Outlet); ok {
		w = outlet.to
	}
	if f, ok := w.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		return f
	}
	return nil
}

// IsTerminal reports whether w is a terminal that can move its cursor.
func IsTerminal(w io.Writer) bool { return terminalOf(w) != nil && os.Getenv("TERM") != "dumb" }

// canDraw reports whether standard error is a terminal that takes escape sequences.
func (a *Env) canDraw() bool { return IsTerminal(a.Stderr) && takesEscapes(terminalOf(a.Stderr)) }

// Write counts bytes.
func (m *Meter) Write(p []byte) (int, error) {
	m.Bytes.Add(int64(len(p)))
	return len(p), nil
}

// Set displays the node's report.
func (m *Meter) Set(p control.Progress) {
	m.Bytes.Store(p.Bytes)
	m.Report(p)
}

// Report displays the node's report except for its count of finished bytes.
func (m *Meter) Report(p control.Progress) {
	if m.told.Load() == nil {
		m.speed.note(sample{at: m.start})
	}
	m.speed.note(sample{time.Now(), p.Received})
	m.peers.Store(int64(p.Peers))
	m.told.Store(&p)
}

// End removes the display. It may be called more than once.
func (m *Meter) End() {
	m.ended.Store(true)
	m.stopOnce.Do(m.stop)
}

// done returns the bytes to show. During a fetch they include those that have arrived and cannot be written yet, because
// their block is unfinished or an earlier one is missing.
func (m *Meter) done() int64 {
	written, total, p := m.Bytes.Load(), m.Total.Load(), m.told.Load()
	if p == nil || m.ended.Load() {
		return written
	}
	arrived := max(written+p.Arriving, p.Received)
	if total > 0 {
		return min(arrived, total)
	}
	return arrived
}

// rate returns bytes per second. That of a fetch counts only the bytes that travel.
func (m *Meter) rate() float64 {
	from, bytes := sample{at: m.start}, m.Bytes.Load()
	if p := m.told.Load(); p != nil {
		from, bytes = m.speed.since(), p.Received
	}
	return float64(bytes-from.bytes) / max(time.Since(from.at), time.Millisecond).Seconds()
}

// plain shows the progress as a new line at intervals, for output that cannot be redrawn, such as a log. It sets
// m.stop, which prints a last line.
func (m *Meter) plain(w io.Writer) {
	done, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		tick := time.NewTicker(plainInterval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				fmt.Fprintf(w, "p2pnode: %s: %s\n", m.label, m.text())
			case <-done:
				fmt.Fprintf(w, "p2pnode: %s: %s\n", m.label, m.text())
				return
			}
		}
	}()
	m.stop = func() {
		close(done)
		<-ended
	}
}

// bar shows the progress as a bar on a terminal. It sets m.stop, which erases the bar.
func (m *Meter) bar(w io.Writer) {
	p := mpb.New(mpb.WithOutput(w), mpb.WithRefreshRate(barInterval), mpb.WithWidth(barWidth))
	style := mpb.BarStyle().Lbound("[").Filler("=").Tip(">").Padding(" ").Rbound("]")
	b := p.New(0, style,
		mpb.BarRemoveOnComplete(),
		mpb.PrependDecorators(decor.Name(m.label+" ")),
		mpb.AppendDecorators(decor.Any(func(decor.Statistics) string {
			return m.text()
		})))

	done, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		tick := time.NewTicker(barInterval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				b.SetTotal(m.Total.Load(), false)
				b.SetCurrent(m.done())
			case <-done:
				return
			}
		}
	}()

	m.stop = func() {
		close(done)
		<-ended
		b.Abort(true)
		p.Wait()
	}
}

// text returns the progress line: bytes, total, rate, time left, peers, and requested pieces. While the transfer waits
// for a lost sender or daemon, the line says that after the bytes.
func (m *Meter) text() string {
	bytes, total := m.done(), m.Total.Load()
	parts := []string{Size(bytes)}
	if total > 0 {
		parts[0] += " of " + Size(total)
	}
	if m.waiting != nil {
		if text := m.waiting.text(); text != "" {
			return parts[0] + ", " + text
		}
	}

	if rate := m.rate(); rate >= 1 {
		parts = append(parts, Size(int64(rate))+"/s")
		if total > bytes {
			left := time.Duration(float64(total-bytes) / rate * float64(time.Second))
			parts = append(parts, left.Round(time.Second).String()+" left")
		}
	}

	if peers := m.peers.Load(); peers >= 0 {
		parts = append(parts, Count(peers, "peer"))
	}
	p := m.told.Load()
	switch {
	case p == nil:
	case bytes == 0 && p.Phase != "":
		parts = append(parts, Display(p.Phase))
	case p.Pieces > p.PiecesHere:
		parts = append(parts, fmt.Sprintf("%d of %s", p.PiecesHere, Count(int64(p.Pieces), "piece")))
	}
	if p != nil && p.PiecesAsked > 0 {
		parts = append(parts, fmt.Sprintf("%d requested", p.PiecesAsked))
	}
	return strings.Join(parts, ", ") + sourcesText(p)
}

// sourcesShown is how many peers or transfers a progress line names.
const sourcesShown = 3

// sourcesText lists the percentage that each peer has sent, if there are several.
func sourcesText(p *control.Progress) string {
	if p == nil || len(p.Sources) < 2 {
		return ""
	}
	sum := sentBySources(p)
	var parts []string
	for _, f := range p.Sources[:min(len(p.Sources), sourcesShown)] {
		if f.Bytes > 0 {
			parts = append(parts, fmt.Sprintf("…%s %d %%", Display(f.Peer[max(0, len(f.Peer)-6):]), f.Bytes*100/sum))
		}
	}
	if len(parts) == 0 {
		return ""
	}
	return " (" + strings.Join(parts, ", ") + ")"
}

func sentBySources(p *control.Progress) (sum int64) {
	for _, f := range p.Sources {
		sum += f.Bytes
	}
	return sum
}

// CopySize is the buffer of a copy, in bytes.
const CopySize = 1 << 20

// CopyTo copies with a buffer that makes few system calls.
func CopyTo(w io.Writer, r io.Reader) error {
	_, err := io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{r}, make([]byte, CopySize))
	return err
}

// For returns the meter as the display of a download by b.
func (m *Meter) For(b *Backend) download.Progress { return getMeter{m, b} }

// getMeter adapts a Meter to download.Progress.
type getMeter struct {
	*Meter
	b *Backend
}

func (m getMeter) Show(done, total int64) {
	m.Bytes.Store(min(done, total))
	m.Total.Store(total)
}

func (m getMeter) Expect(total int64) { m.Total.CompareAndSwap(0, total) }

func (m getMeter) Watch(ctx context.Context) (string, func()) { return Watch(ctx, m.b, m.Meter) }

// Watch shows the peers and the phase of a fetch on m. The caller passes the returned id to that fetch. Errors are
// ignored, since they affect only the display.
func Watch(ctx context.Context, b *Backend, m *Meter) (id string, stop func()) {
	if !b.Online {
		return "", func() {}
	}
	id = rand.Text()
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = b.Watch(ctx, id, m.Report)
	}()
	return id, func() {
		cancel()
		<-done
	}
}

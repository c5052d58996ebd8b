package runner

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/wiretap"
)

// A run reports to its parent line by line, as things happen:
//
//	v NANOSECONDS PEER VALUE SERIES     a value
//	l TEXT                              a line of a peer's log
//	t JSON                              an event of the timeline
//	{"at":…, "text":…}                  anything else, as an event in JSON
//
// Every line is a single write, so that a process that dies loses no event. The scenario prints to the same pipe,
// because Windows passes no other to a child. Each event line therefore begins with this prefix, which may follow an
// unfinished line of the scenario.
const eventPrefix = "\x00testground\x00"

// event is any report other than a measured value.
type event struct {
	At    time.Duration  `json:"at"` // simulated time
	Text  string         `json:"text,omitempty"`
	Up    int            `json:"up,omitempty"` // peers that run
	Graph *measure.Graph `json:"graph,omitempty"`
	Bound *measure.Bound `json:"bound,omitempty"`
	End   bool           `json:"end,omitempty"`
	Error string         `json:"error,omitempty"`
	Peer  string         `json:"peer,omitempty"` // the peer that caused the error
	Trace string         `json:"trace,omitempty"`
	Hash  string         `json:"hash,omitempty"`
	// Messages counts all messages sent so far.
	Messages []wiretap.Count `json:"messages,omitempty"`
	Traffic  *measure.Totals `json:"traffic,omitempty"`

	peerLog, timeline []byte // valid until the next event
}

// lineMax is the longest line that is read. It leaves room for a graph with many connections.
const lineMax = 64 << 20

// eventWriter writes events. Its methods are safe for concurrent use.
type eventWriter struct {
	mu  sync.Mutex // guards the following
	to  io.Writer
	buf []byte
}

// Value, Graph and Bound make an eventWriter a measure.Follower.
func (t *eventWriter) Value(name string, p measure.Point) {
	t.mu.Lock()
	defer t.mu.Unlock()
	b := append(t.buf[:0], eventPrefix+"v "...)
	b = append(strconv.AppendInt(b, int64(p.At), 10), ' ')
	b = append(strconv.AppendInt(b, int64(p.Peer), 10), ' ')
	b = append(strconv.AppendFloat(b, p.Value, 'g', -1, 64), ' ')
	b = append(append(b, strings.ReplaceAll(name, "\n", " ")...), '\n')
	t.buf = b
	t.to.Write(b) // a parent that stops reading also ends this process
}

// Graph reports a connection graph, which carries its own time.
func (t *eventWriter) Graph(g measure.Graph) { t.event(event{Graph: &g}) }

// Bound reports a bound.
func (t *eventWriter) Bound(b measure.Bound) { t.event(event{Bound: &b}) }

// log and mark make an eventWriter a witness.
func (t *eventWriter) log(line []byte)   { t.line("l ", line) }
func (t *eventWriter) mark(event []byte) { t.line("t ", event) }

func (t *eventWriter) event(e event) {
	b, err := json.Marshal(e)
	if err != nil {
		b = fmt.Appendf(nil, `{"text":%q}`, err.Error())
	}
	t.line("", b)
}

func (t *eventWriter) line(kind string, text []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.to.Write(fmt.Appendf(nil, "%s%s%s\n", eventPrefix, kind, text)) // see Value
}

// hear reads an eventWriter's output to its end. Lines that the scenario printed go to other.
func hear(from io.Reader, value func(name string, p measure.Point), tell func(event), other func(line string)) error {
	lines := bufio.NewScanner(from)
	lines.Buffer(make([]byte, 64<<10), lineMax)
	lines.Split(scanMarked)
	printed := &lineWriter{line: other}
	defer printed.flush()
	for lines.Scan() {
		var e event
		if line, marked := bytes.CutPrefix(lines.Bytes(), []byte(eventPrefix)); !marked {
			printed.Write(line)
		} else if text, ok := bytes.CutPrefix(line, []byte("l ")); ok {
			tell(event{peerLog: text})
		} else if text, ok := bytes.CutPrefix(line, []byte("t ")); ok {
			tell(event{timeline: text})
		} else if name, p, ok := parseValue(string(line)); ok {
			value(name, p)
		} else if err := json.Unmarshal(line, &e); err == nil {
			tell(e)
		} else {
			return fmt.Errorf("read the run's event %.40q: %w", line, err)
		}
	}
	return lines.Err()
}

// scanMarked splits a stream into marked lines and pieces of the text between them.
func scanMarked(data []byte, atEOF bool) (advance int, token []byte, err error) {
	n := bytes.Index(data, []byte(eventPrefix))
	switch {
	case n == 0:
		return bufio.ScanLines(data, false) // a process that is killed may leave half a line
	case n < 0 && atEOF:
		n = len(data)
	case n < 0:
		n = max(bytes.LastIndexByte(data, '\n')+1, len(data)-len(eventPrefix)) // the rest may begin the prefix
	}
	if n == 0 {
		return 0, nil, nil
	}
	return n, data[:n], nil
}

// pieceSize is the bytes of a piece of a very long line.
const pieceSize = 1 << 20

// lineWriter passes on its input line by line, and very long lines in pieces.
type lineWriter struct {
	line func(string)
	rest []byte
}

func (w *lineWriter) Write(b []byte) (int, error) {
	for part := range bytes.Lines(b) {
		w.rest = append(w.rest, part...)
		if part[len(part)-1] == '\n' {
			w.flush()
		} else if len(w.rest) > 2*pieceSize { // its end stays whole: a panic may begin there
			w.line(string(w.rest[:pieceSize]))
			w.rest = w.rest[pieceSize:]
		}
	}
	return len(b), nil
}

func (w *lineWriter) flush() {
	if len(w.rest) > 0 {
		w.line(strings.TrimSuffix(string(w.rest), "\n"))
		w.rest = w.rest[:0]
	}
}

func parseValue(line string) (name string, p measure.Point, ok bool) {
	words := strings.SplitN(line, " ", 5)
	if len(words) != 5 || words[0] != "v" {
		return "", measure.Point{}, false
	}
	at, errAt := strconv.ParseInt(words[1], 10, 64)
	peer, errPeer := strconv.Atoi(words[2])
	value, errValue := strconv.ParseFloat(words[3], 64)
	return words[4], measure.Point{At: time.Duration(at), Peer: peer, Value: value}, errAt == nil && errPeer == nil && errValue == nil
}

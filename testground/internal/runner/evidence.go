package runner

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/scenario"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// evidence says what a run records beside its script's log. Recording changes the order of goroutines.
type evidence struct {
	logs  peerSet
	trace bool
}

func (e *evidence) flags(set *flag.FlagSet) {
	set.Var(&e.logs, "logs", "save the logs of these `peers` in "+logFile+": all, or numbers such as 0,5..9")
	set.BoolVar(&e.trace, "trace", false, "save all streams and messages in "+timelineFile+", for Perfetto")
}

func (e evidence) args() (a []string) {
	if e.logs.text != "" {
		a = append(a, "-logs", e.logs.text)
	}
	if e.trace {
		a = append(a, "-trace")
	}
	return a
}

func (e evidence) wanted() bool { return e.logs.text != "" || e.trace }

// witness takes a run's evidence. Its methods are safe for concurrent use, and keep no argument.
type witness interface {
	log(line []byte)
	mark(event []byte)
}

// configure has a network that begins now send the evidence to w.
func (e evidence) configure(c sim.Config, w witness) sim.Config {
	if e.trace {
		c.Timeline = w.mark
	}
	if e.logs.text == "" {
		return c
	}

	began := time.Now()
	c.PeerLog = func(p *sim.Peer) slog.Handler {
		if !e.logs.has(p.Number()) {
			return slog.DiscardHandler
		}
		return slog.NewTextHandler(peerLog{w, p, began}, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: withoutTime})
	}
	return c
}

// withoutTime drops a record's date, which means nothing in virtual time.
func withoutTime(groups []string, a slog.Attr) slog.Attr {
	if len(groups) == 0 && a.Key == slog.TimeKey && a.Value.Kind() == slog.KindTime {
		return slog.Attr{}
	}
	return a
}

// peerLog takes the records of a peer, each in one write.
type peerLog struct {
	to    witness
	peer  *sim.Peer
	began time.Time
}

func (l peerLog) Write(record []byte) (int, error) {
	l.to.log(fmt.Appendf(nil, "%s%s: %s", stamp(time.Since(l.began)), l.peer, bytes.TrimSpace(record)))
	return len(record), nil
}

// stamp begins a line of a log with the simulated time.
func stamp(at time.Duration) string { return fmt.Sprintf("%10.3fs  ", at.Seconds()) }

// peerSet is a flag that selects peers by their numbers.
type peerSet struct {
	text   string
	ranges [][2]uint64
}

const allPeers = "all"

func (s *peerSet) String() string { return s.text }

func (s *peerSet) Set(text string) error {
	*s = peerSet{text: text}
	if text == allPeers || text == "" {
		return nil
	}
	for part := range strings.SplitSeq(text, ",") {
		from, to, err := ParseRange("logs", strings.TrimSpace(part))
		if err != nil {
			return errors.New("want all, or numbers of peers such as 0,5..9")
		}
		s.ranges = append(s.ranges, [2]uint64{from, to})
	}
	return nil
}

func (s *peerSet) has(number int) bool {
	within := func(r [2]uint64) bool { return r[0] <= uint64(number) && uint64(number) <= r[1] }
	return s.text == allPeers || slices.ContainsFunc(s.ranges, within)
}

// warn names the chosen peers that a finished run has not had. A script may add peers, so this is unknown before.
func (s *peerSet) warn(r *scenario.Run) {
	peers := len(r.Net.Peers())
	for _, chosen := range s.ranges {
		if chosen[1] >= uint64(peers) {
			r.Logf("warning: -logs names peer %d, but the peers are 0 to %d", chosen[1], peers-1)
		}
	}
}

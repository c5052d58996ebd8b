package doctor

import (
	"fmt"
	"time"
)

// State is a finding's severity.
type State string

// The states of findings.
const (
	OK      State = "ok"      // no action is needed
	Warning State = "warning" // it works with limits, or may soon stop working
	Problem State = "problem" // it does not work
)

// Finding is the result of one check. Only ok, warning and problem set State and Do, so a finding has a remedy
// exactly when it needs action.
type Finding struct {
	Name  string // of the check; scripts rely on it
	State State
	Found string
	Do    string // the remedy

	// Set if the finding is about a peer:
	Peer  string
	Addr  string
	Path  string // a reach.Path
	RTT   time.Duration
	Cause string // a cause.Cause, if the peer is unreachable
}

func ok(found string) Finding          { return Finding{State: OK, Found: found} }
func warning(found, do string) Finding { return Finding{State: Warning, Found: found, Do: do} }
func problem(found, do string) Finding { return Finding{State: Problem, Found: found, Do: do} }

func (f Finding) named(name string) Finding {
	f.Name = name
	return f
}

// Remedies that several checks share.
const (
	joinNetwork = "join a network with p2pnode peers connect MULTIADDR, or at every start with p2pnode config set bootstrap MULTIADDR; p2pnode id on another machine prints its MULTIADDR"
	checkNode   = "check this node's connectivity with p2pnode doctor"
	checkThere  = "run p2pnode doctor on the other machine"
	startDaemon = "start the node with p2pnode daemon, and repeat this command"
	newTicket   = "ask the sender for a new ticket, from p2pnode share PATH"
)

// count returns a number with its noun, such as "1 peer" or "2 peers".
func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

func size(bytes int64) string {
	switch {
	case bytes < 1e3:
		return count(int(bytes), "byte")
	case bytes < 1e6:
		return fmt.Sprintf("%.0f kB", float64(bytes)/1e3)
	case bytes < 1e7:
		return fmt.Sprintf("%.1f MB", float64(bytes)/1e6)
	case bytes < 1e9:
		return fmt.Sprintf("%.0f MB", float64(bytes)/1e6)
	}
	return fmt.Sprintf("%.1f GB", float64(bytes)/1e9)
}

func utc(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }

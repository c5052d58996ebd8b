// Package reach measures NAT traversal. Real p2pnode and Kubo daemons transfer files between homes
// behind several kinds of NAT, on the emulated links of package netns. A peer with a public address
// bootstraps them, and may be a relay.
//
// It reports waiting times and the path that was used, from the commands' output and the routers'
// tables alone.
package reach

import (
	"context"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/netns/nat"
)

// Programs that are compared.
const (
	Ours = "p2pnode"
	Kubo = "kubo"
	// StandIn is p2pnode as BuildStandIn builds it.
	StandIn = "stand-in"
)

// Home is a kind of home, by the routers between it and the internet.
type Home string

const (
	Open       Home = "open"        // nothing: it has a public address
	Cone       Home = "cone"        // a router that maps one external port for all destinations
	CGNAT      Home = "cgnat"       // the same behind a carrier's NAT, which chooses ports
	Symmetric  Home = "symmetric"   // a router that has another port for each destination
	ConeNoUDP  Home = "cone-no-udp" // a cone that lets no UDP through
	homesKnown      = "open, cone, cgnat, symmetric or cone-no-udp"
)

// routers are those between a home and its line.
func (h Home) routers() ([]nat.Options, error) {
	switch h {
	case Open:
		return nil, nil
	case Cone:
		return []nat.Options{{}}, nil
	case CGNAT:
		return []nat.Options{{}, {Renumbers: true}}, nil
	case Symmetric:
		return []nat.Options{{Symmetric: true}}, nil
	case ConeNoUDP:
		return []nat.Options{{NoUDP: true}}, nil
	}
	return nil, fmt.Errorf("home %q, want %s", h, homesKnown)
}

// Bench holds the programs and link settings of the trials.
type Bench struct {
	Binaries map[string]string // by program
	Dir      string            // for everything temporary; it must exist
	RTT      time.Duration     // between any two
	Up, Down int               // bits per second of each home's line
	Parallel bool              // several trials run at a time
	Internet *Internet         // where Newcomers meet
}

// Trial is one measurement.
type Trial interface {
	Run(ctx context.Context, b Bench) (Result, error)
}

// Result is the outcome of a trial. Each kind of trial fills only some fields. Times are in seconds.
type Result struct {
	Place   float64 `json:"place_s"`          // from the adder's start to its relay reservation; 0 if it needs none
	First   float64 `json:"first_s"`          // until the first byte is there
	Left    float64 `json:"left_s,omitempty"` // until the adder has left
	Took    float64 `json:"took_s"`           // until all receivers are complete, or the transfer has failed
	Rate    float64 `json:"rate_bps"`
	How     string  `json:"how"`
	Failure string  `json:"failure,omitempty"`
	Most    int     `json:"connections"`             // the most entries that a router had at a time
	Minutes []int64 `json:"new_by_minute,omitempty"` // new connections in each idle minute
	Late    float64 `json:"late_s"`                  // of the emulation, the mean of all packets
	Sent    []int64 `json:"sent_bytes,omitempty"`    // by the public peer, then by each home
	Ticket  float64 `json:"ticket_s,omitempty"`      // until the ticket is printed
	Stall   float64 `json:"stall_s,omitempty"`       // the longest after the path's return
	Waited  bool    `json:"waited,omitempty"`        // the receiver's command said that it was waiting
	Carried int64   `json:"carried_bytes,omitempty"` // sent by relays; in an Event, after the path's return
	Told    string  `json:"told,omitempty"`          // the sharer's explanation of a failure
	Log     string  `json:"log,omitempty"`
}

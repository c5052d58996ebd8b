// Package doctor finds out what is wrong with a node, a peer, some content or a ticket, and says what to do.
//
// It repairs nothing: the checks read the node's parts, dial peers and ask them questions.
//
// Invariant: the CID of a private share is named to no peer that has not proven its ticket.
package doctor

import (
	"context"
	"iter"
	"time"

	"github.com/libp2p/go-libp2p/core/host"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/reach"
	"github.com/p2pnode/p2pnode/internal/route"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/p2phost"
	"github.com/p2pnode/p2pnode/internal/standing"
)

// Doctor holds the parts of a node that the checks read. All but Disk and Network are required.
type Doctor struct {
	Blocks    block.Getter // local ones alone
	Sizes     Sizer
	Keeper    Keeper
	Downloads Downloads
	Disk      Disk // nil if the blocks are not on a disk of the node's
	ReadOnly  bool // the repo is on a read-only file system
	Standing  *standing.Book
	Clocks    *p2phost.Clocks
	Tickets   Tickets
	Network   // zero while the node is offline
}

// Network holds the parts of a node that is online.
type Network struct {
	Host               host.Host
	Relays             *reach.Relays
	Routes             *route.Planner
	Visits             *route.Visits
	Paths              *reach.Paths
	DHT                DHT
	Exchange           Asker
	Bootstrap          []peer.AddrInfo
	PrefersDefaultPort bool // the host listens on p2phost.DefaultPort unless another program does
}

// DHT is what the checks read of a *dht.DHT.
type DHT interface {
	Health() dht.Health
	Stats() dht.Stats
	Provided(context.Context, cid.Cid) (at time.Time, ordered bool, err error)
	FindPeer(context.Context, peer.ID) (peer.AddrInfo, error)
}

// State is a finding's severity.
type State string

// The states of findings.
const (
	OK      State = "ok"
	Warning State = "warning" // it works, and could soon work worse
	Problem State = "problem" // something does not work
)

// Finding is the result of one check.
type Finding struct {
	Name  string // of the check; scripts rely on it
	State State
	Found string
	Do    string // what an operator can do

	// Of a peer that was checked:
	Peer  string
	Addr  string
	Path  string // a reach.Path
	RTT   time.Duration
	Cause string // a cause.Cause, if it is not reached
}

// check looks at one thing. The finding needs no name.
type check struct {
	name string
	look func(context.Context) Finding
}

// checks are all, those first that explain the others.
func (d *Doctor) checks() []check {
	list := []check{{"disk", d.checkDisk}, {"files", checkFiles}, {"clock", d.checkClock}}
	if d.Host == nil {
		return append(list, check{"network", func(context.Context) Finding { return offline() }}, check{"banned", d.checkBanned})
	}
	return append(list, check{"ports", d.checkPorts}, check{"peers", d.checkPeers}, check{"reach", d.checkReach},
		check{"router", d.checkRouter}, check{"relay", d.checkRelays},
		check{"dht", d.checkTable}, check{"crowded", d.checkCrowded}, check{"banned", d.checkBanned})
}

func offline() Finding {
	return Finding{Name: "network", State: Warning, Found: "the node is offline: what needs the network was not looked at", Do: "p2pnode daemon starts one that is not"}
}

// Node runs all checks of the node itself, and yields their findings one after the other.
func (d *Doctor) Node(ctx context.Context) iter.Seq[Finding] {
	return func(yield func(Finding) bool) {
		for _, c := range d.checks() {
			if ctx.Err() != nil {
				return
			}
			f := c.look(ctx)
			f.Name = c.name
			if !yield(f) {
				return
			}
		}
	}
}

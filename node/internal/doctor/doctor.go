// Package doctor diagnoses a node, a peer, some content or a ticket: storage, NAT type, relay reservations, the
// routing table, provider records and peer scores.
//
// It repairs nothing: the checks read the node's state, dial peers and query them. Read doctor.go first, which lists
// the checks of a node, and finding.go for their results. peer.go, content.go and ticket.go have the other three
// diagnoses.
//
// Invariants: a finding is OK only if it needs no action, and has a remedy otherwise. The CID of a private share is
// sent to no peer that has not proven its ticket.
package doctor

import (
	"context"
	"iter"
	"time"

	"github.com/libp2p/go-libp2p/core/host"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/net/addrfilter"
	"github.com/p2pnode/p2pnode/internal/net/connstats"
	"github.com/p2pnode/p2pnode/node/internal/host/multipath"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
	"github.com/p2pnode/p2pnode/node/internal/host/peering"
	"github.com/p2pnode/p2pnode/node/internal/host/ticketaddr"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
	"github.com/p2pnode/p2pnode/node/internal/host/peerscore"
)

// Doctor holds the parts of a node that the checks read. All but Disk, Stalled, Folders, Files, Restored, Peers, Keeping, Following and Network are required.
type Doctor struct {
	Blocks    block.Getter // local ones alone
	Sizes     Sizer
	Collector Collector
	Files     Files
	Downloads Downloads
	Disk      Disk         // nil if the blocks are not on a disk of the node's
	Stalled   func() error // returns an error while a write hangs
	Folders   []string     // of the repo beside the segments, which may be on other disks
	ReadOnly  bool         // the repo is on a read-only file system
	Standing  *peerscore.Book
	Clocks    *p2phost.Clocks
	Tickets   Tickets
	Restored  func(context.Context) int                     // counts the documents whose members await a confirmation
	Peers     func(context.Context) ([]replica.Peer, error) // the other devices of private documents
	Syncs     func() bool                                   // their sync is on; required with Peers
	Keeping   *Keeping                                      // nil unless the node is a keeper of documents
	Following func(context.Context) []FollowingPin
	Network   // zero while the node is offline
}

// Network holds the parts of a node that is online.
type Network struct {
	Host               host.Host
	Relays             *nat.Relays
	Routes             *ticketaddr.Planner
	Visits             *ticketaddr.Visits
	Paths              *nat.Paths
	Peering            *peering.Set       // may be nil
	Multipath          *multipath.Service // nil if it is turned off
	DHT                DHT
	Exchange           Asker
	Filters            addrfilter.List // the refused subnets
	Bootstrap          []peer.AddrInfo
	Private            bool // the network has a pre-shared key, which rules out the public IPFS network
	PrefersDefaultPort bool // the host listens on p2phost.DefaultPort unless another program does
}

// DHT is the part of a *dht.DHT that the checks read.
type DHT interface {
	Health() dht.Health
	Stats() dht.Stats
	Provided(context.Context, cid.Cid) (at time.Time, ordered bool, err error)
	FindPeer(context.Context, peer.ID) (peer.AddrInfo, error)
}

// check is one test of the node. Its function leaves the finding unnamed.
type check struct {
	name string
	run  func(context.Context) Finding
}

// checks lists the checks of the node, causes before their effects.
func (d *Doctor) checks(ctx context.Context) []check {
	if f := d.checkStall(); f.State != OK {
		return []check{{"disk", func(context.Context) Finding { return f }}} // the others could hang on that disk too
	}

	// Checks of rare conditions and optional features are listed only where they apply.
	list := []check{{"disk", d.checkDisk}, {"files", checkFiles}, {"clock", d.checkClock}}
	if f := d.checkRoots(ctx); f.State != OK {
		list = append(list, check{"blocks", func(context.Context) Finding { return f }})
	}
	if f := d.checkBackup(); f.State != OK {
		list = append(list, check{"backup", func(context.Context) Finding { return f }})
	}
	if f := d.checkPaused(ctx); f.State != OK {
		list = append(list, check{"shares", func(context.Context) Finding { return f }})
	}
	if f := d.checkRestored(ctx); f.State != OK {
		list = append(list, check{"documents", func(context.Context) Finding { return f }})
	}
	if roots := d.inPlaceRoots(ctx); len(roots) > 0 {
		list = append(list, check{"in-place", func(ctx context.Context) Finding { return d.checkInPlace(ctx, roots...) }})
	}
	for _, f := range d.checkFollowing(ctx) {
		list = append(list, check{"pins", func(context.Context) Finding { return f }})
	}
	for _, f := range d.checkSync(ctx) {
		list = append(list, check{"sync", func(context.Context) Finding { return f }})
	}
	if d.Keeping != nil {
		list = append(list, check{"keeper", d.checkKeeping})
	}

	if d.Host == nil {
		return append(list, check{"network", func(context.Context) Finding { return offline() }}, check{"banned", d.checkBanned})
	}

	if d.Multipath != nil {
		if loss, ok := d.Multipath.LastLoss(); ok {
			list = append(list, check{"loss", func(context.Context) Finding { return lossFinding(loss, connstats.BBRAllowed()) }})
		}
	}
	if !d.Filters.IsEmpty() {
		list = append(list, check{"filters", d.checkFilters})
	}
	list = append(list, d.peeringChecks()...)
	return append(list, check{"ports", d.checkPorts}, check{"peers", d.checkPeers}, check{"reach", d.checkReach},
		check{"router", d.checkRouter}, check{"relay", d.checkRelays},
		check{"dht", d.checkTable}, check{"crowded", d.checkCrowded}, check{"banned", d.checkBanned})
}

func offline() Finding {
	return warning("the node is offline, so the network checks were skipped", startDaemon).named("network")
}

// Node runs all checks of the node itself, and yields their findings one after the other.
func (d *Doctor) Node(ctx context.Context) iter.Seq[Finding] {
	return func(yield func(Finding) bool) {
		for _, c := range d.checks(ctx) {
			if ctx.Err() != nil {
				return
			}
			if !yield(c.run(ctx).named(c.name)) {
				return
			}
		}
	}
}

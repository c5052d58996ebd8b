package node

import (
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/doctor"
	"github.com/p2pnode/p2pnode/internal/p2phost"
	"github.com/p2pnode/p2pnode/internal/ticket"
	"github.com/p2pnode/p2pnode/unixfs"
)

// FindingState is a finding's severity.
type FindingState string

// The states of findings.
const (
	FindingOK      FindingState = "ok"
	FindingWarning FindingState = "warning" // it works, and could soon work worse
	FindingProblem FindingState = "problem" // something does not work
)

// Finding is the result of one check.
type Finding struct {
	Name  string       `json:"name"` // of the thing; it stays the same
	State FindingState `json:"state"`
	Found string       `json:"found"`
	Do    string       `json:"do,omitempty"` // what an operator can do

	// Of a peer that was looked at:
	Peer  string        `json:"peer,omitempty"`
	Addr  string        `json:"addr,omitempty"`
	Path  string        `json:"path,omitempty"` // by which it is reached, as in PeerInfo
	RTT   time.Duration `json:"rtt_ns,omitempty"`
	Cause string        `json:"cause,omitempty"` // why it is not reached, in a word or two
}

// doctor returns the checks over the parts that this node has.
func (n *Node) doctor() *doctor.Doctor {
	d := &doctor.Doctor{Blocks: n.Local(), Sizes: n.store, Keeper: n.keeper, Downloads: n.downloads, ReadOnly: n.readOnly,
		Standing: n.standing, Clocks: &n.clocks, Tickets: doctorTickets{n}}
	if n.disk != nil {
		d.Disk = n.disk
	}
	if n.host != nil {
		d.Network = doctor.Network{Host: n.host, Relays: n.relays, Paths: n.paths, DHT: n.dht, Exchange: n.exchange,
			Routes: n.routes, Visits: &n.visits, Bootstrap: n.bootstrap, PrefersDefaultPort: n.wantsPort}
	}
	return d
}

// Doctor looks at all that can be wrong with the node, and yields what it finds, one thing after the other.
func (n *Node) Doctor(ctx context.Context) iter.Seq[Finding] {
	return n.findings(ctx, (*doctor.Doctor).Node)
}

// DoctorContent looks for what keeps others' content from getting here, or that which is here from getting to
// others, and yields what it finds as soon as it is known. It takes half a minute at most.
func (n *Node) DoctorContent(ctx context.Context, path unixfs.Path) iter.Seq[Finding] {
	path.Segments = slices.Clone(path.Segments)
	return n.findings(ctx, func(d *doctor.Doctor, ctx context.Context) iter.Seq[doctor.Finding] { return d.Content(ctx, path) })
}

// DoctorPeer reports how a peer is reached, or why it is not, and what is known of it, as soon as it is. Without
// addresses it is looked for in the DHT. It takes half a minute at most.
func (n *Node) DoctorPeer(ctx context.Context, ai peer.AddrInfo) iter.Seq[Finding] {
	ai = cloneAddrs(ai)
	return n.findings(ctx, func(d *doctor.Doctor, ctx context.Context) iter.Seq[doctor.Finding] { return d.Peer(ctx, ai) })
}

// DoctorOf looks for what is wrong with one thing: content, by its CID, a path or a ticket, or a peer, by its ID or
// an address. The error says that it is none of these.
func (n *Node) DoctorOf(ctx context.Context, about string) (iter.Seq[Finding], error) {
	if err := n.life.Err(); err != nil {
		return nil, err
	}
	if ticket.Is(about) {
		t, err := ticket.Parse(about)
		if err != nil {
			return nil, err
		}
		return n.findings(ctx, func(d *doctor.Doctor, ctx context.Context) iter.Seq[doctor.Finding] { return d.Ticket(ctx, t) }), nil
	}
	if strings.HasPrefix(about, "/") && !strings.HasPrefix(about, "/ipfs/") {
		ai, err := p2phost.ParseAddr(about)
		if err != nil {
			return nil, err
		}
		return n.DoctorPeer(ctx, ai), nil
	}
	// Old peer IDs look like old CIDs, which are more.
	if id, err := peer.Decode(about); err == nil && !strings.HasPrefix(about, "Qm") {
		return n.DoctorPeer(ctx, peer.AddrInfo{ID: id}), nil
	}
	path, err := unixfs.ParsePath(about)
	if err != nil {
		return nil, err
	}
	return n.DoctorContent(ctx, path), nil
}

// findings makes each loop over the findings of look a call of the node. If the node is closed,
// the last finding says so.
func (n *Node) findings(ctx context.Context, look func(*doctor.Doctor, context.Context) iter.Seq[doctor.Finding]) iter.Seq[Finding] {
	all := admitted(ctx, n, func(ctx context.Context) iter.Seq2[doctor.Finding, error] { return infallible(look(n.doctor(), ctx)) })
	return func(yield func(Finding) bool) {
		for f, err := range all {
			if err != nil {
				f = doctor.Finding{Name: "node", State: doctor.Problem, Found: err.Error(), Do: "open the node again"}
			}
			if !yield(Finding{Name: f.Name, State: FindingState(f.State), Found: f.Found, Do: f.Do,
				Peer: f.Peer, Addr: f.Addr, Path: f.Path, RTT: f.RTT, Cause: f.Cause}) {
				return
			}
		}
	}
}

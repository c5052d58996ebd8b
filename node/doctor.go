package node

import (
	"context"
	"errors"
	"iter"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/doctor"
	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
	"github.com/p2pnode/p2pnode/unixfs"
)

// FindingState is a finding's severity.
type FindingState string

// The states of findings.
const (
	FindingOK      FindingState = "ok"      // no action is needed
	FindingWarning FindingState = "warning" // it works with limits, or may soon stop working
	FindingProblem FindingState = "problem" // it does not work
)

// Finding is the result of one check.
type Finding struct {
	Name  string       `json:"name"` // of the check; stable across releases
	State FindingState `json:"state"`
	Found string       `json:"found"`
	Do    string       `json:"do,omitempty"` // the remedy; empty if State is FindingOK

	// Set if the finding is about a peer:
	Peer  string        `json:"peer,omitempty"`
	Addr  string        `json:"addr,omitempty"`
	Path  string        `json:"path,omitempty"` // as in PeerInfo
	RTT   time.Duration `json:"rtt_ns,omitempty"`
	Cause string        `json:"cause,omitempty"` // why the dial failed, in a word or two
}

// doctor returns the checks over the parts that this node has.
func (n *Node) doctor() *doctor.Doctor {
	d := &doctor.Doctor{Blocks: n.Local(), Sizes: n.store, Collector: n.collector, Files: n.collector, Downloads: n.downloads, ReadOnly: n.readOnly,
		Standing: n.scores, Clocks: n.clocks, Tickets: doctorTickets{n}, Restored: n.countRestored, Keeping: n.doctorKeeping(),
		Peers: n.syncPeers, Syncs: n.syncsDocs, Following: n.doctorFollowing}
	if n.disk != nil {
		d.Disk = n.disk
		d.Stalled = n.stalled
		d.Folders = []string{n.dir, repo.StateDir(n.dir), filepath.Join(n.dir, "blocks", "index")}
	}
	if n.host != nil {
		d.Network = doctor.Network{Host: n.host, Relays: n.relays, Paths: n.paths, Multipath: n.multipath, DHT: n.dht, Exchange: n.exchange,
			Routes: n.routes, Visits: n.visits, Peering: n.peering, Bootstrap: n.bootstrap, Private: n.private, PrefersDefaultPort: n.wantsPort}
		d.Filters = n.refused
	}
	return d
}

// Doctor checks the node's storage, clock, connectivity, NAT, relay reservations and DHT, and yields one finding per check.
func (n *Node) Doctor(ctx context.Context) iter.Seq[Finding] {
	return n.findings(ctx, (*doctor.Doctor).Node)
}

// DoctorContent checks whether missing content can be fetched, or whether peers can fetch local content. It yields
// each finding as soon as it is known, and takes at most 30 seconds.
func (n *Node) DoctorContent(ctx context.Context, path unixfs.Path) iter.Seq[Finding] {
	path.Segments = slices.Clone(path.Segments)
	return n.findings(ctx, func(d *doctor.Doctor, ctx context.Context) iter.Seq[doctor.Finding] { return d.Content(ctx, path) })
}

// DoctorPeer reports the path to a peer or why the dial fails, and the peer's score, protocols and clock. A peer
// without addresses is looked up in the DHT. It takes at most 30 seconds.
func (n *Node) DoctorPeer(ctx context.Context, ai peer.AddrInfo) iter.Seq[Finding] {
	ai = cloneAddrs(ai)
	return n.findings(ctx, func(d *doctor.Doctor, ctx context.Context) iter.Seq[doctor.Finding] { return d.Peer(ctx, ai) })
}

// DoctorOf diagnoses content, given as a CID, path or ticket, or a peer, given as an ID or multiaddr.
// It returns an error if about is none of these.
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
	if strings.HasPrefix(about, "/") && !strings.HasPrefix(about, "/ipfs/") && !IsName(about) {
		ai, err := p2phost.ParseAddr(about)
		if err != nil {
			return nil, err
		}
		return n.DoctorPeer(ctx, ai), nil
	}
	// A peer ID that starts with Qm is also a CIDv0, which is the likelier meaning.
	if id, err := peer.Decode(about); err == nil && !strings.HasPrefix(about, "Qm") {
		return n.DoctorPeer(ctx, peer.AddrInfo{ID: id}), nil
	}
	path, err := n.ResolvePath(ctx, about)
	if err != nil {
		return nil, err
	}
	return n.DoctorContent(ctx, path), nil
}

// findings makes each loop over the findings of look a call of the node. If the node is closed,
// the last finding says so.
func (n *Node) findings(ctx context.Context, look func(*doctor.Doctor, context.Context) iter.Seq[doctor.Finding]) iter.Seq[Finding] {
	all := admitSeq(ctx, n, func(ctx context.Context, yield func(doctor.Finding, error) bool) {
		look(n.doctor(), ctx)(func(f doctor.Finding) bool { return yield(f, nil) })
	})
	return func(yield func(Finding) bool) {
		for f, err := range all {
			if err != nil {
				f = doctor.Finding{Name: "node", State: doctor.Problem, Found: err.Error(), Do: "start the node again with p2pnode daemon"}
			}
			if !yield(Finding{Name: f.Name, State: FindingState(f.State), Found: f.Found, Do: f.Do,
				Peer: f.Peer, Addr: f.Addr, Path: f.Path, RTT: f.RTT, Cause: f.Cause}) {
				return
			}
		}
	}
}

// doctorTickets implements doctor.Tickets.
type doctorTickets struct{ n *Node }

func (d doctorTickets) Open(ctx context.Context, t ticket.Ticket) (root cid.Cid, otherNetwork bool, _ error) {
	s, err := d.n.OpenTicket(ctx, t.String())
	if errors.Is(err, ErrOffline) && !t.Live {
		return t.Root, false, nil // local blocks can be checked all the same
	}
	return s.Cid, errors.Is(err, ErrNetwork), err
}

func (d doctorTickets) Paused(ctx context.Context) []cid.Cid { return d.n.pausedContent(ctx) }

func (d doctorTickets) Unlisted(c cid.Cid) (key cid.Cid, ok bool) {
	return d.n.holders.Unlisted(c)
}

func (d doctorTickets) Providers(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	if d.n.public {
		return d.n.holders.PublicProviders(ctx, c)
	}
	return d.n.holders.Providers(ctx, c)
}

func (d doctorTickets) Introduce(ctx context.Context, p peer.ID, root cid.Cid) error {
	return d.n.introduce(ctx, p, root)
}

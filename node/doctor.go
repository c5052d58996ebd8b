package node

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"math"
	"strings"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/p2phost"
	"github.com/p2pnode/p2pnode/internal/standing"
	"github.com/p2pnode/p2pnode/internal/ticket"
	"github.com/p2pnode/p2pnode/unixfs"
)

// FindingState is how good it is what was found.
type FindingState string

// The states of findings.
const (
	FindingOK      FindingState = "ok"
	FindingWarning FindingState = "warning" // it works, and could soon work worse
	FindingProblem FindingState = "problem" // something does not work
)

// Finding is what a look at one thing has shown.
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

// check looks at one thing. The finding needs no name.
type check struct {
	name string
	look func(context.Context) Finding
}

// checks are all, those first that explain the others.
func (n *Node) checks() []check {
	list := []check{{"disk", n.checkDisk}, {"files", checkFiles}, {"clock", n.checkClock}}
	if n.host == nil {
		return append(list, check{"network", func(context.Context) Finding { return offline() }}, check{"banned", n.checkBanned})
	}
	return append(list, check{"ports", n.checkPorts}, check{"peers", n.checkPeers}, check{"reach", n.checkReach},
		check{"router", n.checkRouter}, check{"relay", n.checkRelays},
		check{"dht", n.checkTable}, check{"crowded", n.checkCrowded}, check{"banned", n.checkBanned})
}

func offline() Finding {
	return Finding{Name: "network", State: FindingWarning, Found: "the node is offline: what needs the network was not looked at", Do: "p2pnode daemon starts one that is not"}
}

// Doctor looks at all that can be wrong with the node, and yields what it finds, one thing after the other.
func (n *Node) Doctor(ctx context.Context) iter.Seq[Finding] {
	return n.findings(ctx, n.doctor)
}

// findings makes each loop over the findings of look a call of the node. If the node is closed,
// the last finding says so.
func (n *Node) findings(ctx context.Context, look func(context.Context) iter.Seq[Finding]) iter.Seq[Finding] {
	return func(yield func(Finding) bool) {
		for f, err := range admitted(ctx, n, func(ctx context.Context) iter.Seq2[Finding, error] { return infallible(look(ctx)) }) {
			if err != nil {
				f = Finding{Name: "node", State: FindingProblem, Found: err.Error(), Do: "open the node again"}
			}
			if !yield(f) {
				return
			}
		}
	}
}

func (n *Node) doctor(ctx context.Context) iter.Seq[Finding] {
	return func(yield func(Finding) bool) {
		for _, c := range n.checks() {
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
		return n.findings(ctx, func(ctx context.Context) iter.Seq[Finding] { return n.doctorTicket(ctx, t) }), nil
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

// diskLow is how many free bytes are few: a large file more, and the disk is full.
const diskLow = 2 << 30

func (n *Node) checkDisk(context.Context) Finding {
	if n.disk == nil {
		return Finding{State: FindingOK, Found: "blocks are not on a disk of this node's"}
	}
	free := n.disk.Stats().FreeBytes
	left := fmt.Sprintf("%.1f GB are free", float64(free)/1e9)
	switch err := n.disk.Writable(); {
	case n.readOnly:
		return Finding{State: FindingWarning, Found: "the repo is on a read-only file system, and takes nothing new", Do: "mount it for writing"}
	case err != nil:
		return Finding{State: FindingProblem, Found: fmt.Sprintf("the repo takes nothing new: %v", err), Do: "free some space; p2pnode gc removes what is not pinned"}
	case free < 0:
		return Finding{State: FindingOK, Found: "the repo can be written to"}
	case free < diskLow:
		return Finding{State: FindingWarning, Found: left, Do: "free some space; p2pnode gc removes what is not pinned"}
	}
	return Finding{State: FindingOK, Found: left}
}

// checkPorts tells whether the node has the port by which routers and other peers know it.
func (n *Node) checkPorts(context.Context) Finding {
	addrs := n.host.Network().ListenAddresses()
	if len(addrs) == 0 {
		return Finding{State: FindingWarning, Found: "the node listens on nothing: nobody can connect to it", Do: "p2pnode config set listen names addresses"}
	}
	var ports []string
	usual := false
	for _, a := range addrs {
		for _, code := range []int{ma.P_TCP, ma.P_UDP} {
			port, err := a.ValueForProtocol(code)
			if err != nil {
				continue
			}
			usual = usual || port == p2phost.DefaultPort
			if name := ma.ProtocolWithCode(code).Name + " " + port; !strings.Contains(strings.Join(ports, ", ")+",", name+",") {
				ports = append(ports, name)
			}
		}
	}
	f := Finding{State: FindingOK, Found: "listens on " + strings.Join(ports, ", ")}
	if n.wantsPort && !usual {
		f.State = FindingWarning
		f.Found += fmt.Sprintf(": another program has port %s, so the next start may bring other ports", p2phost.DefaultPort)
		f.Do = "end that program, or choose a port with p2pnode config set listen"
	}
	return f
}

// checkTable tells how much of the routing table was there before the last start: if strangers crowd
// a node out when it starts, little is.
func (n *Node) checkTable(context.Context) Finding {
	h := n.dht.Health()
	found := fmt.Sprintf("peers in the routing table: %d, known before the last start: %d", h.TableSize, h.TableKept)
	switch {
	case h.TableSize == 0:
		return Finding{State: FindingProblem, Found: "the routing table is empty: nothing is found, and nobody finds what is here", Do: "p2pnode peers connect MULTIADDR joins a network"}
	case h.TableKept < h.TableSize/2:
		return Finding{State: FindingOK, Found: found,
			Do: "nothing while the node is new to the network; if it is not, connect to peers that you know: p2pnode peers connect MULTIADDR"}
	}
	return Finding{State: FindingOK, Found: found}
}

const (
	// crowdedShown is how many crowded CIDs are named.
	crowdedShown = 5
	// crowdedByChance is the share of all CIDs next to which there are as many peers without anybody's doing.
	crowdedByChance = 0.01
)

// checkCrowded tells of CIDs next to which somebody may have placed peers, to hide them.
func (n *Node) checkCrowded(ctx context.Context) Finding {
	crowded := n.dht.Health().Crowded
	if len(crowded) == 0 {
		return Finding{State: FindingOK, Found: "nothing that this node provides is in a crowded region of the DHT"}
	}
	f := Finding{State: FindingOK,
		Found: fmt.Sprintf("CIDs of this node next to which there are far more peers than elsewhere: %d: %s", len(crowded), n.names(ctx, crowded)),
		Do:    "nothing: their records go to more peers for that; whoever does not find them can connect to an address that p2pnode id prints"}
	if unusual(len(crowded), n.dht.Stats().Provided) {
		f.State = FindingWarning
		f.Found += "; somebody may want to hide them"
	}
	return f
}

// unusual tells whether chance makes so many of the CIDs that are provided crowded once in twenty times at most.
func unusual(crowded, provided int) bool {
	usual := crowdedByChance * float64(provided)
	return float64(crowded) > usual+2*math.Sqrt(usual)
}

// names lists some CIDs as their pins have them, for the DHT knows hashes alone.
func (n *Node) names(ctx context.Context, list []cid.Cid) string {
	pinned := make(map[string]string)
	if pins, err := n.pins.List(ctx); err == nil { // else the hashes have to do
		for _, p := range pins {
			pinned[string(p.Cid.Hash())] = strings.TrimSpace(p.Cid.String() + " " + p.Name)
		}
	}
	var names []string
	for _, c := range list[:min(len(list), crowdedShown)] {
		names = append(names, cmp.Or(pinned[string(c.Hash())], c.String()))
	}
	if more := len(list) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

// checkBanned tells of peers that are kept away, and of those that would be, had the operator not named them.
func (n *Node) checkBanned(context.Context) Finding {
	faults, orders := 0, 0
	var spared []string
	for _, p := range n.PeerScores() {
		switch {
		case p.Status == PeerBanned && p.Until.IsZero():
			orders++
		case p.Status == PeerBanned:
			faults++
		case p.Status == PeerTrusted && p.Score <= standing.BanScore:
			spared = append(spared, p.ID)
		}
	}
	switch {
	case len(spared) > 0:
		return Finding{State: FindingWarning, Found: "sends garbage, and is not banned because you have named it: " + strings.Join(spared, ", "),
			Do: "tell its owner, whose disk may be failing (p2pnode verify), or use p2pnode peers ban PEER"}
	case faults+orders > 0:
		return Finding{State: FindingOK, Found: fmt.Sprintf("peers banned for faults: %d, by order: %d", faults, orders),
			Do: "p2pnode peers score tells why; p2pnode peers allow PEER ends a ban"}
	}
	return Finding{State: FindingOK, Found: "no peer is banned"}
}

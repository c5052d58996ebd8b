package doctor

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"

	"github.com/ipfs/go-cid"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/p2phost"
	"github.com/p2pnode/p2pnode/internal/retain"
	"github.com/p2pnode/p2pnode/internal/standing"
)

// checkPorts reports whether the node has the port by which routers and other peers know it.
func (d *Doctor) checkPorts(context.Context) Finding {
	addrs := d.Host.Network().ListenAddresses()
	if len(addrs) == 0 {
		return Finding{State: Warning, Found: "the node listens on nothing: nobody can connect to it", Do: "p2pnode config set listen names addresses"}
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
	f := Finding{State: OK, Found: "listens on " + strings.Join(ports, ", ")}
	if d.PrefersDefaultPort && !usual {
		f.State = Warning
		f.Found += fmt.Sprintf(": another program has port %s, so the next start may bring other ports", p2phost.DefaultPort)
		f.Do = "end that program, or choose a port with p2pnode config set listen"
	}
	return f
}

// checkTable tells how much of the routing table was there before the last start: if strangers crowd
// a node out when it starts, little is.
func (d *Doctor) checkTable(context.Context) Finding {
	h := d.DHT.Health()
	found := fmt.Sprintf("peers in the routing table: %d, known before the last start: %d", h.TableSize, h.TableKept)
	switch {
	case h.TableSize == 0:
		return Finding{State: Problem, Found: "the routing table is empty: nothing is found, and nobody finds what is here", Do: "p2pnode peers connect MULTIADDR joins a network"}
	case h.TableKept < h.TableSize/2:
		return Finding{State: OK, Found: found,
			Do: "nothing while the node is new to the network; if it is not, connect to peers that you know: p2pnode peers connect MULTIADDR"}
	}
	return Finding{State: OK, Found: found}
}

const (
	// crowdedShown is how many crowded CIDs are named.
	crowdedShown = 5
	// crowdedByChance is the share of all CIDs next to which there are as many peers without anybody's doing.
	crowdedByChance = 0.01
)

// checkCrowded reports CIDs that a Sybil cluster may be eclipsing.
func (d *Doctor) checkCrowded(ctx context.Context) Finding {
	crowded := d.DHT.Health().Crowded
	if len(crowded) == 0 {
		return Finding{State: OK, Found: "nothing that this node provides is in a crowded region of the DHT"}
	}
	f := Finding{State: OK,
		Found: fmt.Sprintf("CIDs of this node next to which there are far more peers than elsewhere: %d: %s", len(crowded), d.names(ctx, crowded)),
		Do:    "nothing: their records go to more peers for that; whoever does not find them can connect to an address that p2pnode id prints"}
	if unusual(len(crowded), d.DHT.Stats().Provided) {
		f.State = Warning
		f.Found += "; somebody may want to hide them"
	}
	return f
}

// unusual reports whether chance makes so many of the CIDs that are provided crowded once in twenty times at most.
func unusual(crowded, provided int) bool {
	usual := crowdedByChance * float64(provided)
	return float64(crowded) > usual+2*math.Sqrt(usual)
}

// names lists some CIDs as their roots have them, for the DHT knows hashes alone.
func (d *Doctor) names(ctx context.Context, list []cid.Cid) string {
	pinned := make(map[string]string)
	if roots, err := d.Keeper.Roots(ctx); err == nil { // else the hashes have to do
		for _, p := range roots {
			if p.Audience != retain.Everyone {
				continue
			}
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
func (d *Doctor) checkBanned(context.Context) Finding {
	faults, orders := 0, 0
	var spared []string
	for _, p := range d.Standing.All() {
		switch {
		case p.Status == standing.Banned && p.Until.IsZero():
			orders++
		case p.Status == standing.Banned:
			faults++
		case p.Status == standing.Trusted && p.Score <= standing.BanScore:
			spared = append(spared, p.Peer.String())
		}
	}
	switch {
	case len(spared) > 0:
		return Finding{State: Warning, Found: "sends garbage, and is not banned because you have named it: " + strings.Join(spared, ", "),
			Do: "tell its owner, whose disk may be failing (p2pnode verify), or use p2pnode peers ban PEER"}
	case faults+orders > 0:
		return Finding{State: OK, Found: fmt.Sprintf("peers banned for faults: %d, by order: %d", faults, orders),
			Do: "p2pnode peers score tells why; p2pnode peers allow PEER ends a ban"}
	}
	return Finding{State: OK, Found: "no peer is banned"}
}

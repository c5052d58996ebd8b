package doctor

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
	"github.com/p2pnode/p2pnode/node/internal/host/peerscore"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// checkPorts reports the listen ports, and whether the default port was taken.
func (d *Doctor) checkPorts(context.Context) Finding {
	addrs := d.Host.Network().ListenAddresses()
	if len(addrs) == 0 {
		return warning("the node has no listen address, so peers cannot dial it", d.listenOn(p2phost.DefaultPort))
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
	found := "listening on " + strings.Join(ports, ", ")
	if d.PrefersDefaultPort && !usual {
		return warning(fmt.Sprintf("%s: port %s is in use by another program, so the ports may change at the next start", found, p2phost.DefaultPort),
			"stop that program, or "+d.listenOn("PORT"))
	}
	return ok(found)
}

// listenOn is the remedy that makes a node listen on a port of all IPv4 interfaces.
func (d *Doctor) listenOn(port string) string {
	addrs := "/ip4/0.0.0.0/tcp/" + port
	if !d.Private { // QUIC does not work with a pre-shared key
		addrs += ",/ip4/0.0.0.0/udp/" + port + "/quic-v1"
	}
	return "run p2pnode config set listen " + addrs + " and restart the daemon"
}

// checkTable reports the routing table's size and how many of its peers predate the last start. Few do on a node that
// Sybils eclipse, but also on a new one, so the share is not rated.
func (d *Doctor) checkTable(context.Context) Finding {
	h := d.DHT.Health()
	if h.TableSize == 0 {
		return problem("the routing table is empty: the node can neither find providers nor publish provider records", joinNetwork)
	}
	return ok(fmt.Sprintf("%s in the routing table, %d known before the last start", count(h.TableSize, "peer"), h.TableKept))
}

const (
	// crowdedShown is how many crowded CIDs are named.
	crowdedShown = 5
	// crowdedByChance is the share of CIDs whose region is that dense without an attack.
	crowdedByChance = 0.01
)

// checkCrowded reports CIDs that a Sybil cluster may be eclipsing.
func (d *Doctor) checkCrowded(ctx context.Context) Finding {
	crowded := d.DHT.Health().Crowded
	if len(crowded) == 0 {
		return ok("no sign of a Sybil cluster near this node's provider records")
	}
	found := fmt.Sprintf("the DHT is unusually dense near %s (%s)", count(len(crowded), "provided CID"), d.names(ctx, crowded))
	if !unusual(len(crowded), d.DHT.Stats().Provided) {
		return ok(found + ", no more often than chance predicts")
	}
	return warning(found+": a Sybil cluster may be censoring the provider records, so they are sent to more peers",
		"if a peer cannot find the content, ask it to run p2pnode peers connect MULTIADDR; p2pnode id prints this node's MULTIADDR")
}

// unusual reports whether chance would crowd that many of the provided CIDs at most once in twenty times.
func unusual(crowded, provided int) bool {
	usual := crowdedByChance * float64(provided)
	return float64(crowded) > usual+2*math.Sqrt(usual)
}

// names lists the first few CIDs in the form of their public roots: the DHT knows only multihashes.
func (d *Doctor) names(ctx context.Context, list []cid.Cid) string {
	pinned := make(map[string]string)
	if roots, err := d.Collector.Roots(ctx); err == nil { // else the hashes have to do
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

// checkBanned counts the banned peers, and reports trusted peers whose score would otherwise ban them.
func (d *Doctor) checkBanned(context.Context) Finding {
	faults, orders := 0, 0
	var spared []string
	for _, p := range d.Standing.All() {
		switch {
		case p.Status == peerscore.Banned && p.Until.IsZero():
			orders++
		case p.Status == peerscore.Banned:
			faults++
		case p.Status == peerscore.Trusted && p.Score <= peerscore.BanScore:
			spared = append(spared, p.Peer.String())
		}
	}
	switch {
	case len(spared) > 0:
		return warning("trusted peers keep sending invalid data, and are exempt from automatic bans: "+strings.Join(spared, ", "),
			"ask their operators to run p2pnode verify, as a disk may be failing; or ban them with p2pnode peers ban PEER")
	case faults+orders > 0:
		return ok(fmt.Sprintf("%s banned: %d for a low peer score, %d by the operator", count(faults+orders, "peer"), faults, orders))
	}
	return ok("no peer is banned")
}

const (
	// joinsMax is how many bootstrap peers are dialled when no peer is connected.
	joinsMax = 4
	// joinTime is how long they get.
	joinTime = 8 * time.Second
)

// checkPeers counts the connected peers. If there are none, it dials the bootstrap peers and reports why they fail.
func (d *Doctor) checkPeers(ctx context.Context) Finding {
	if n := len(d.Host.Network().Peers()); n > 0 {
		return ok(count(n, "peer") + " connected")
	}
	found, do := "no peer is connected", joinNetwork
	ctx, cancel := context.WithTimeout(ctx, joinTime)
	defer cancel()
	joins := d.Bootstrap[:min(len(d.Bootstrap), joinsMax)]
	why := make([]dialerr.Cause, len(joins))
	var dials sync.WaitGroup
	for i, ai := range joins {
		dials.Go(func() {
			if err := redial.Now(ctx, d.Host, ai); err != nil {
				why[i] = d.causeOf(ai.ID, err)
			}
		})
	}
	dials.Wait()
	for i, c := range why {
		if c == "" {
			return warning(fmt.Sprintf("no peer was connected until this check redialled bootstrap peer %s", joins[i].ID),
				"run p2pnode doctor again; if this recurs, check this machine's network link")
		}
		found += fmt.Sprintf("; bootstrap peer %s %s", joins[i].ID, c.Words())
		do = cmp.Or(c.DialRemedy(), do)
	}
	return problem(found, do)
}

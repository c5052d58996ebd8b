package doctor

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/cause"
	"github.com/p2pnode/p2pnode/internal/reach"
	"github.com/p2pnode/p2pnode/internal/standing"
)

// pingTime is how long a peer gets to answer a ping.
const pingTime = 5 * time.Second

// Peer checks how a peer is reached, or why it is not, and yields each finding as soon as it is known. A peer
// without addresses is looked up in the DHT. It takes diagnoseTime at most.
func (d *Doctor) Peer(ctx context.Context, ai peer.AddrInfo) iter.Seq[Finding] {
	if err := ai.ID.Validate(); err != nil {
		return slices.Values([]Finding{{Name: "address", State: Problem, Found: err.Error(), Do: "name the peer by its ID"}})
	}
	return func(yield func(Finding) bool) {
		ctx, cancel := context.WithTimeout(ctx, diagnoseTime)
		defer cancel()
		next := func(name string, f Finding) bool {
			f.Name, f.Peer = name, ai.ID.String()
			return yield(f)
		}
		if !next("standing", d.checkStanding(ai.ID)) {
			return
		}
		if d.Host == nil {
			yield(offline())
			return
		}
		if ai.ID == d.Host.ID() {
			next("path", Finding{State: OK, Found: "it is this node itself", Do: "p2pnode doctor, without an argument, looks at it"})
			return
		}
		d.Relays.Name(ai.ID)
		known := d.Host.Network().Connectedness(ai.ID) == network.Connected
		if !known && len(ai.Addrs)+len(d.Host.Peerstore().Addrs(ai.ID)) == 0 {
			f, found := d.findAddrs(ctx, ai.ID)
			if !next("address", f) {
				return
			}
			ai.Addrs = found
		}
		conn, err := d.meet(ctx, ai)
		if err != nil {
			d.tellMisses(ai.ID, err, next)
			return
		}
		for _, c := range d.Host.Network().ConnsToPeer(ai.ID) {
			if !next("path", d.connection(c, known)) {
				return
			}
		}
		_ = next("ping", d.checkPing(ctx, conn)) && next("program", d.checkProgram(ai.ID)) &&
			next("network", d.checkMember(ai.ID)) && next("clock", d.checkPeerClock(ai.ID))
	}
}

// checkStanding reports whether a peer is banned, or has done something wrong.
func (d *Doctor) checkStanding(p peer.ID) Finding {
	s := d.Standing.Of(p)
	switch {
	case s.Status == standing.Banned && s.Until.IsZero():
		return Finding{State: Problem, Found: "it is banned, by order", Do: "p2pnode peers allow " + p.String()}
	case s.Status == standing.Banned:
		return Finding{State: Problem, Found: "it is banned for what it did, until " + s.Until.UTC().Format("15:04 UTC"),
			Do: fmt.Sprintf("p2pnode peers score %s tells what it was; p2pnode peers allow %s lets it come back", p, p)}
	case len(s.Faults) > 0:
		return Finding{State: Warning, Found: fmt.Sprintf("it has done wrong: score %.0f, and at -50 it is banned", s.Score), Do: "p2pnode peers score " + p.String() + " tells what it was"}
	}
	return Finding{State: OK, Found: "nothing bad is known of it"}
}

// findAddrs looks for the addresses of a peer.
func (d *Doctor) findAddrs(ctx context.Context, p peer.ID) (Finding, []ma.Multiaddr) {
	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	began := time.Now()
	ai, err := d.DHT.FindPeer(ctx, p)
	took := time.Since(began).Round(10 * time.Millisecond)
	switch {
	case err == nil:
		return Finding{State: OK, Found: fmt.Sprintf("the network names %d addresses of it, after %s", len(ai.Addrs), took)}, ai.Addrs
	case errors.Is(err, dht.ErrNotFound):
		return Finding{State: Problem, Found: "nobody in the network knows an address of it", Do: "see that it is online and in the same network; p2pnode id, there, prints its addresses"}, nil
	}
	return Finding{State: Problem, Found: err.Error(), Do: "p2pnode doctor says how this node stands in the network"}, nil
}

// tellMisses tells why a peer was not reached: at each address, and in all.
func (d *Doctor) tellMisses(p peer.ID, err error, next func(string, Finding) bool) {
	for _, m := range cause.Misses(err) {
		if m.Cause == cause.Skipped { // such as a loopback address, which is this node's own
			continue
		}
		if !next("address", Finding{State: Warning, Addr: m.Addr.String(), Cause: string(m.Cause), Found: fmt.Sprintf("%s: %s", m.Addr, m.Cause)}) {
			return
		}
	}
	c := d.causeOf(p, err)
	f := Finding{State: Problem, Found: "it " + c.Words(), Do: c.Remedy(), Cause: string(c)}
	if c == cause.Unknown {
		f.Found, f.Do = "it was not reached: "+err.Error(), "p2pnode doctor, there, says how it stands"
	}
	next("path", f)
}

// connection tells of one connection.
func (d *Doctor) connection(c network.Conn, old bool) Finding {
	who := "this node has dialled it"
	if c.Stat().Direction == network.DirInbound {
		who = "it has dialled this node"
	}
	f := Finding{State: OK, Addr: c.RemoteMultiaddr().String(), Path: string(d.Paths.Of(c))}
	f.Found = fmt.Sprintf("it is reached %s, at %s; %s", d.way(c), c.RemoteMultiaddr(), who)
	if old {
		f.Found += fmt.Sprintf(", %s ago", time.Since(c.Stat().Opened).Round(time.Second))
	}
	if f.Path == string(reach.Relayed) {
		f.Do = "nothing; it would be faster without a relay, if one of the two had a public address or a router that keeps its ports"
	}
	return f
}

// checkPing measures the round trip to the peer of a connection.
func (d *Doctor) checkPing(ctx context.Context, c network.Conn) Finding {
	ctx, cancel := context.WithTimeout(ctx, pingTime)
	defer cancel()
	rtt := d.roundTrip(ctx, c.RemotePeer())
	if rtt == 0 {
		return Finding{State: Warning, Found: fmt.Sprintf("it does not answer within %s", pingTime), Do: "its line may be busy, or the connection dead: try again"}
	}
	return Finding{State: OK, RTT: rtt, Found: "it answers after " + rtt.Round(100*time.Microsecond).String()}
}

// checkProgram tells what a peer runs, and what it can do.
func (d *Doctor) checkProgram(p peer.ID) Finding {
	agent := "a program that does not tell its name"
	if v, err := d.Host.Peerstore().Get(p, "AgentVersion"); err == nil {
		if name, _ := v.(string); name != "" {
			agent = name
		}
	}
	speaks, err := d.Host.Peerstore().GetProtocols(p)
	if err != nil || len(speaks) == 0 {
		return Finding{State: Warning, Found: agent + ", which has not said what it speaks", Do: "try again in a moment"}
	}
	var can []string
	for _, ability := range []struct {
		name string
		by   func(protocol.ID) bool
	}{
		{"exchanges blocks", func(id protocol.ID) bool { return slices.Contains(exchange.Protocols(), id) }},
		{"answers for the DHT", func(id protocol.ID) bool { return strings.HasSuffix(string(id), "/kad/1.0.0") }},
		{"carries gossip", func(id protocol.ID) bool { return strings.HasPrefix(string(id), "/meshsub/") }},
		{"is a relay", func(id protocol.ID) bool { return id == proto.ProtoIDv2Hop }},
	} {
		if slices.ContainsFunc(speaks, ability.by) {
			can = append(can, ability.name)
		}
	}
	f := Finding{State: OK, Found: agent + ": " + strings.Join(can, ", ")}
	if !slices.Contains(can, "exchanges blocks") {
		f.State, f.Found, f.Do = Warning, agent+" exchanges no blocks: nothing can be fetched from it", "see which program it is"
	}
	return f
}

// checkMember reports whether a peer is in this node's network.
func (d *Doctor) checkMember(p peer.ID) Finding {
	own := d.DHT.Stats().Network
	speaks, err := d.Host.Peerstore().GetProtocols(p)
	if err != nil || len(speaks) == 0 || slices.Contains(speaks, reach.Member(own)) {
		return Finding{State: OK, Found: "it is in the same network, " + own}
	}
	prefix := string(reach.Member(""))
	for _, id := range speaks {
		if other, ok := strings.CutPrefix(string(id), prefix); ok {
			return Finding{State: Warning, Found: fmt.Sprintf("it is in network %s, and this node in %s: they get blocks from each other while they are connected, and do not find each other", other, own),
				Do: "start both with the same --network"}
		}
	}
	return Finding{State: OK, Found: "it does not say which network it is in, as other software does not"}
}

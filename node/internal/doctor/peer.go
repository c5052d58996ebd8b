package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/node/internal/host/multipath"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
	"github.com/p2pnode/p2pnode/node/internal/host/peerscore"
)

const (
	// pingTime is how long a peer gets to answer a ping.
	pingTime = 5 * time.Second
	// startTime is how long after a connection has opened a peer may still be starting its block exchange.
	startTime = 2 * time.Second
)

// Peer checks how a peer is reached, or why it is not, and yields each finding as soon as it is known. A peer
// without addresses is looked up in the DHT. It takes diagnoseTime at most.
func (d *Doctor) Peer(ctx context.Context, ai peer.AddrInfo) iter.Seq[Finding] {
	if err := ai.ID.Validate(); err != nil {
		return slices.Values([]Finding{problem(err.Error(), "name the peer by its ID: p2pnode doctor PEER").named("address")})
	}
	return func(yield func(Finding) bool) {
		ctx, cancel := context.WithTimeout(ctx, diagnoseTime)
		defer cancel()
		next := func(name string, f Finding) bool {
			f.Name, f.Peer = name, ai.ID.String()
			return yield(f)
		}

		if !next("standing", d.checkScore(ai.ID)) {
			return
		}
		if d.Host == nil {
			yield(offline())
			return
		}
		if ai.ID == d.Host.ID() {
			next("path", ok("the peer is this node itself"))
			return
		}

		// Find the peer's addresses if none is known, and connect.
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
			d.reportMisses(ai.ID, err, next)
			return
		}

		// Examine the connections and the peer. The chain of checks stops when the caller wants no more findings.
		for _, c := range d.Host.Network().ConnsToPeer(ai.ID) {
			if !next("path", d.connection(c, known)) {
				return
			}
		}
		_ = next("ping", d.checkPing(ctx, conn)) && next("program", d.checkProgram(ctx, conn)) &&
			next("network", d.checkMember(ai.ID)) && next("clock", d.checkPeerClock(ai.ID))
	}
}

// checkScore reports a peer's score and ban.
func (d *Doctor) checkScore(p peer.ID) Finding {
	s := d.Standing.Of(p)
	faults, allow := "list its faults with p2pnode peers score "+p.String(), "lift the ban with p2pnode peers allow "+p.String()
	switch {
	case s.Status == peerscore.Banned && s.Until.IsZero():
		return problem("the peer is banned by the operator", allow)
	case s.Status == peerscore.Banned:
		return problem("the peer is banned for a low peer score until "+utc(s.Until), faults+"; "+allow)
	case len(s.Faults) > 0:
		return warning(fmt.Sprintf("the peer score is %.0f; an untrusted peer is banned at %d", s.Score, int(peerscore.BanScore)), faults)
	}
	return ok("the peer is not banned and has no penalties")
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
		return ok(fmt.Sprintf("the DHT returned %s for the peer in %s", count(len(ai.Addrs), "multiaddr"), took)), ai.Addrs
	case errors.Is(err, dht.ErrNotFound):
		return problem("the DHT has no address for the peer", "check that the peer is online, and run p2pnode doctor MULTIADDR; p2pnode id on that machine prints its MULTIADDR"), nil
	}
	return problem("the address lookup failed: "+err.Error(), checkNode), nil
}

// reportMisses reports why a dial failed: for each address, and then overall.
func (d *Doctor) reportMisses(p peer.ID, err error, next func(string, Finding) bool) {
	c := d.causeOf(p, err)
	do := strings.ReplaceAll(cmp.Or(c.DialRemedy(), checkThere), "PEER", p.String())
	for _, m := range dialerr.Misses(err) {
		if m.Cause == dialerr.Skipped { // such as a loopback address, which is this node's own
			continue
		}
		f := warning(fmt.Sprintf("the peer at %s %s", m.Addr, m.Cause.Words()), do)
		f.Addr, f.Cause = m.Addr.String(), string(m.Cause)
		if !next("address", f) {
			return
		}
	}
	f := problem("the peer "+c.Words(), do)
	f.Cause = string(c)
	if c == dialerr.Unknown {
		f.Found += ": " + err.Error()
	}
	next("path", f)
}

// connection describes one connection. old means that it predates the check.
func (d *Doctor) connection(c network.Conn, old bool) Finding {
	direction := "outbound"
	if multipath.Inbound(c) {
		direction = "inbound"
	}
	if old {
		direction += fmt.Sprintf(", opened %s ago", time.Since(c.Stat().Opened).Round(time.Second))
	}
	f := ok(fmt.Sprintf("connected %s, at %s (%s)", d.describePath(c), c.RemoteMultiaddr(), direction))
	if d.limited(c.RemotePeer()) {
		f = problem("the peer "+dialerr.Limited.Words(), dialerr.Limited.DialRemedy())
		f.Cause = string(dialerr.Limited)
	}
	f.Addr, f.Path = c.RemoteMultiaddr().String(), string(d.Paths.Of(c))
	return f
}

// checkPing measures the round trip to the peer of a connection.
func (d *Doctor) checkPing(ctx context.Context, c network.Conn) Finding {
	ctx, cancel := context.WithTimeout(ctx, pingTime)
	defer cancel()
	rtt := d.roundTrip(ctx, c.RemotePeer())
	if rtt == 0 {
		return warning(fmt.Sprintf("no reply within %s: the link is congested or the connection is dead", pingTime), "retry with p2pnode doctor "+c.RemotePeer().String())
	}
	f := ok("round-trip time " + rtt.Round(100*time.Microsecond).String())
	f.RTT = rtt
	return f
}

// awaitExchange gives the peer of a new connection time to list a block exchange protocol. A node accepts connections
// before all its protocols run, and pushes the later ones.
func (d *Doctor) awaitExchange(ctx context.Context, c network.Conn) {
	ctx, cancel := context.WithDeadline(ctx, c.Stat().Opened.Add(startTime))
	defer cancel()
	pushes, err := d.Host.EventBus().Subscribe(new(event.EvtPeerProtocolsUpdated))
	if err != nil {
		return // the present list counts
	}
	defer pushes.Close()
	for {
		listed, _ := d.Host.Peerstore().SupportsProtocols(c.RemotePeer(), exchange.Protocols()...) // none after an error
		if len(listed) > 0 || !notify.Wait(ctx, pushes.Out()) {
			return
		}
	}
}

// checkProgram reports the agent version and protocols of a connection's peer.
func (d *Doctor) checkProgram(ctx context.Context, c network.Conn) Finding {
	d.awaitExchange(ctx, c)
	p := c.RemotePeer()
	agent := "an unnamed program"
	if v, err := d.Host.Peerstore().Get(p, "AgentVersion"); err == nil {
		if name, _ := v.(string); name != "" {
			agent = name
		}
	}
	speaks, err := d.Host.Peerstore().GetProtocols(p)
	if err != nil || len(speaks) == 0 {
		return warning(agent+" has not listed its protocols yet", "retry with p2pnode doctor "+p.String())
	}
	var can []string
	for _, ability := range []struct {
		name string
		by   func(protocol.ID) bool
	}{
		{"block exchange", func(id protocol.ID) bool { return slices.Contains(exchange.Protocols(), id) }},
		{"DHT server mode", func(id protocol.ID) bool { return strings.HasSuffix(string(id), "/kad/1.0.0") }},
		{"gossipsub", func(id protocol.ID) bool { return strings.HasPrefix(string(id), "/meshsub/") }},
		{"circuit relay", func(id protocol.ID) bool { return id == proto.ProtoIDv2Hop }},
	} {
		if slices.ContainsFunc(speaks, ability.by) {
			can = append(can, ability.name)
		}
	}
	if !slices.Contains(can, "block exchange") {
		return warning(agent+" supports no block exchange protocol, so nothing can be fetched from it", "look for another provider with p2pnode find CID")
	}
	return ok(agent + " supports " + strings.Join(can, ", "))
}

// checkMember reports whether a peer is in this node's network.
func (d *Doctor) checkMember(p peer.ID) Finding {
	own := d.DHT.Stats().Network
	speaks, _ := d.Host.Peerstore().GetProtocols(p) // checkProgram reports an empty list
	if slices.Contains(speaks, nat.Member(own)) {
		return ok("the peer is in the same network, " + own)
	}
	for _, id := range speaks {
		if other, named := strings.CutPrefix(string(id), string(nat.Member(""))); named {
			return warning(fmt.Sprintf("the peer is in network %s and this node in %s: they exchange blocks while connected, but share no DHT", other, own),
				"restart this node in the peer's network with p2pnode daemon --network NAME")
		}
	}
	return ok("the peer advertises no network name, as is normal for other IPFS software")
}

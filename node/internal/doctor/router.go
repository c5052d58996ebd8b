package doctor

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify/pb"
	"github.com/libp2p/go-msgio/pbio"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/node/internal/host/nat"
)

const (
	// observersMax is how many peers are asked for this node's observed address.
	observersMax = 8
	// observeTime is how long those peers get to answer.
	observeTime = 3 * time.Second
	// identitySizeMax is how many bytes an answer may have.
	identitySizeMax = 8 << 10
)

// observation is the address at which a peer observes a socket of this node.
type observation struct {
	socket string // protocol and port
	by     string // its IP address
	ip     string
	port   string
}

// checkRouter detects the NAT type from the addresses at which peers observe this node.
func (d *Doctor) checkRouter(ctx context.Context) Finding {
	seen := d.observations(ctx)
	own, _ := d.Host.Network().InterfaceListenAddresses() // without them a public address is taken for a router's
	for _, s := range seen {
		if slices.ContainsFunc(own, func(a ma.Multiaddr) bool { ip, err := manet.ToIP(a); return err == nil && ip.String() == s.ip }) {
			return ok("no NAT: peers see this machine's own address, " + s.ip)
		}
	}
	return rateNAT(seen, dialable(d.route()))
}

// rateNAT rates the NAT type. Hole punching needs one public port for all destinations; an open port makes it unnecessary.
func rateNAT(seen []observation, open bool) Finding {
	if len(seen) == 0 {
		return ok("NAT type not tested: no peer with a public address is connected directly")
	}
	at := " at " + seen[0].ip
	switch kind := kindOf(seen); {
	case kind == keepsPort:
		return ok("cone NAT" + at + ": it keeps one port for all destinations, so hole punching can work")
	case kind == changesPort && open:
		return ok("symmetric NAT" + at + ", with an open port for inbound connections")
	case kind == changesPort:
		return warning("symmetric NAT"+at+": hole punching fails, so transfers with other peers behind NAT need a relay that carries content",
			"run p2pnode config set port_mapping true and restart the daemon, or forward a port and use p2pnode daemon --announce MULTIADDR")
	}
	return ok("NAT" + at + "; detecting its type needs two peers with different public addresses")
}

// routerKind is a NAT's mapping behaviour.
type routerKind string

const (
	unknownKind routerKind = "unknown"
	keepsPort   routerKind = "keeps its port"
	changesPort routerKind = "changes its port"
)

// kindOf compares the addresses at which different peers observe the same socket.
func kindOf(seen []observation) routerKind {
	kind := unknownKind
	for i, a := range seen {
		for _, b := range seen[:i] {
			switch {
			case a.socket != b.socket || a.by == b.by:
			case a.ip != b.ip || a.port != b.port:
				return changesPort
			default:
				kind = keepsPort
			}
		}
	}
	return kind
}

// observations collects observed addresses from peers with public addresses.
func (d *Doctor) observations(ctx context.Context) []observation {
	ctx, cancel := context.WithTimeout(ctx, observeTime)
	defer cancel()
	var mu sync.Mutex // guards list
	var list []observation
	var asks sync.WaitGroup
	asked := 0
	for _, p := range d.Host.Network().Peers() {
		c := d.Paths.Best(p)
		if c == nil || asked == observersMax || d.Paths.Of(c) == nat.Relayed || !manet.IsPublicAddr(c.RemoteMultiaddr()) {
			continue
		}
		asked++
		asks.Go(func() {
			if s, err := d.observedBy(ctx, p); err == nil { // a silent peer is left out
				mu.Lock()
				defer mu.Unlock()
				list = append(list, s)
			}
		})
	}
	asks.Wait()
	return list
}

// observedBy asks a peer for this node's observed address, by the identify protocol.
func (d *Doctor) observedBy(ctx context.Context, p peer.ID) (observation, error) {
	s, err := d.Host.NewStream(network.WithNoDial(ctx, "doctor"), p, identify.ID)
	if err != nil {
		return observation{}, err
	}
	defer s.Reset()
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	var answer pb.Identify
	if err := pbio.NewDelimitedReader(s, identitySizeMax).ReadMsg(&answer); err != nil {
		return observation{}, fmt.Errorf("read identify message of %s: %w", p, err)
	}
	seen, err := ma.NewMultiaddrBytes(answer.ObservedAddr)
	if err != nil {
		return observation{}, fmt.Errorf("parse address seen by %s: %w", p, err)
	}
	_, local, err := endpoint(s.Conn().LocalMultiaddr())
	if err != nil {
		return observation{}, err
	}
	by, _, err := endpoint(s.Conn().RemoteMultiaddr())
	if err != nil {
		return observation{}, err
	}
	ip, port, err := endpoint(seen)
	return observation{socket: local, by: by, ip: ip, port: port}, err
}

// endpoint is the IP address of a multiaddr, and its port with the protocol.
func endpoint(a ma.Multiaddr) (ip, port string, err error) {
	addr, err := manet.ToIP(a)
	if err != nil {
		return "", "", fmt.Errorf("parse address %s: %w", a, err)
	}
	for _, code := range []int{ma.P_TCP, ma.P_UDP} {
		if port, err = a.ValueForProtocol(code); err == nil {
			return addr.String(), ma.ProtocolWithCode(code).Name + " " + port, nil
		}
	}
	return "", "", fmt.Errorf("parse address %s: no port", a)
}

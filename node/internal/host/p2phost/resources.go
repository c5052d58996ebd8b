package p2phost

import (
	"net/netip"
	"time"

	"github.com/libp2p/go-libp2p"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	"github.com/libp2p/go-libp2p/x/rate"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/openfiles"
	"github.com/p2pnode/p2pnode/internal/net/service"
	"github.com/p2pnode/p2pnode/node/internal/host/relayservice"
)

// Limits of libp2p's resource manager. A stream beyond a limit is reset, and its data is lost; Kubo opens one for
// every few blocks, so a fetch of small blocks has many. The exchange's own limits are within these, and make a
// peer wait instead.
const (
	peerStreams = 1024 // inbound streams of a peer
	nodeStreams = 4096 // inbound streams of all peers, also for each protocol of the exchange, and for services
	// A yamux stream reserves its window from the start, and yamux ends the whole connection if it cannot. So the
	// memory must suffice for the stream limit plus the backlog, whose streams are not counted yet.
	streamWindow  = 256 << 10 // bytes
	streamBacklog = 256
	peerMemory    = (peerStreams + streamBacklog) * streamWindow
	nodeMemory    = 2 * peerMemory
	messageMemory = 64 << 20 // bytes of messages of a peer that are being read
	relayMemory   = 64 << 20 // bytes of a relay's buffers
)

// A follower keeps a stream of package holders' head protocol open for each live ticket, of which it may hold so many.
const headProtocol, headStreams = "/p2pnode/head/1", 256

const (
	// nodeConns is the minimum limit of inbound connections. More than connsHigh exist only for moments, until the
	// least useful are closed.
	nodeConns = 256
	// addressConns is how many connections there may be with one IPv4 address, or one IPv6 /48, which is the
	// allocation of a site. An office, a school or a carrier has one address for hundreds of peers, but no address
	// can take more than half of the slots.
	addressConns = nodeConns / 2
	// addressRate is how many new connections per second an address gets after a burst of addressConns: enough for
	// each to reconnect every half minute.
	addressRate = addressConns / 30.0
)

// resources sets the resource manager's limits: libp2p's defaults, which grow with the machine, raised for a peer
// that sends each block on a stream of its own, and for extra connections.
func resources(extra int) libp2p.Option {
	return func(c *libp2p.Config) (err error) {
		if c.ResourceManager != nil {
			return nil
		}
		opts := perAddress()
		if c.DisableMetrics {
			opts = append(opts, rcmgr.WithMetricsDisabled())
		}
		c.ResourceManager, err = rcmgr.NewResourceManager(rcmgr.NewFixedLimiter(limitsFor(extra, openfiles.Peers())), opts...)
		return err
	}
}

// limitsFor returns the limits of a host with extra connections, whose TCP connections may take so many descriptors.
func limitsFor(extra, descriptors int) rcmgr.ConcreteLimitConfig {
	conns := nodeConns + extra
	limits := rcmgr.DefaultLimits
	limits.SystemBaseLimit.ConnsOutbound += extra
	libp2p.SetDefaultServiceLimits(&limits)
	raise(&limits.SystemBaseLimit, nodeStreams, nodeMemory)
	raise(&limits.TransientBaseLimit, peerStreams, 0) // streams whose protocol is not known yet
	raise(&limits.PeerBaseLimit, peerStreams, peerMemory)
	// All may come at once, as after a restart.
	admit(&limits.SystemBaseLimit, conns)
	admit(&limits.TransientBaseLimit, conns)
	admit(&limits.PeerBaseLimit, 1) // beside the dials of its dead addresses, which may take all outbound places
	all, each := limits.ProtocolBaseLimit, limits.ProtocolPeerBaseLimit
	raise(&all, nodeStreams, nodeMemory)
	raise(&each, peerStreams, messageMemory)
	for _, id := range append(exchange.Protocols(), service.Protocol) {
		limits.AddProtocolLimit(id, all, limits.ProtocolLimitIncrease)
		limits.AddProtocolPeerLimit(id, each, limits.ProtocolPeerLimitIncrease)
	}
	each = limits.ProtocolPeerBaseLimit
	raise(&each, headStreams, 0)
	limits.AddProtocolPeerLimit(headProtocol, each, limits.ProtocolPeerLimitIncrease)
	// Twice the needs of a relay's circuits, so that its own limits come first: only they evict and name the cause.
	all, each = rcmgr.BaseLimit{StreamsOutbound: 2 * relayservice.CircuitsMax}, rcmgr.BaseLimit{StreamsOutbound: 2 * relayservice.CircuitsPerPeer}
	raise(&all, 2*relayservice.CircuitsMax, relayMemory)
	raise(&each, 2*relayservice.CircuitsPerPeer, relayMemory)
	limits.AddServiceLimit(relay.ServiceName, all, rcmgr.BaseLimitIncrease{})
	limits.AddServicePeerLimit(relay.ServiceName, each, rcmgr.BaseLimitIncrease{})
	return withDescriptors(limits.AutoScale(), descriptors, conns)
}

// withDescriptors bounds the descriptors of a host. Inbound connections beyond the needed ones, which libp2p grants
// for the machine's memory, must leave a third of them for dials.
func withDescriptors(limits rcmgr.ConcreteLimitConfig, descriptors, inboundMin int) rcmgr.ConcreteLimitConfig {
	granted := int(limits.ToPartialLimitConfig().System.ConnsInbound)
	inbound := max(inboundMin, min(granted, descriptors/3*2))
	system := rcmgr.ResourceLimits{FD: rcmgr.LimitVal(descriptors), ConnsInbound: rcmgr.LimitVal(inbound)}
	return rcmgr.PartialLimitConfig{System: system}.Build(limits)
}

// perAddress bounds the connections with one address. This machine itself has no limit.
func perAddress() []rcmgr.Option {
	within := rate.Limit{RPS: addressRate, Burst: addressConns}
	return []rcmgr.Option{
		rcmgr.WithLimitPerSubnet(
			[]rcmgr.ConnLimitPerSubnet{{PrefixLength: 32, ConnCount: addressConns}},
			[]rcmgr.ConnLimitPerSubnet{{PrefixLength: 48, ConnCount: addressConns}}),
		rcmgr.WithConnRateLimiters(&rate.Limiter{
			NetworkPrefixLimits: []rate.PrefixLimit{
				{Prefix: netip.MustParsePrefix("127.0.0.0/8")}, {Prefix: netip.MustParsePrefix("::1/128")},
			},
			SubnetRateLimiter: rate.SubnetLimiter{
				IPv4SubnetLimits: []rate.SubnetLimit{{PrefixLength: 32, Limit: within}},
				IPv6SubnetLimits: []rate.SubnetLimit{{PrefixLength: 48, Limit: within}},
				GracePeriod:      time.Minute,
			},
		}),
	}
}

// raise raises a limit to at least these inbound streams and bytes.
func raise(l *rcmgr.BaseLimit, streams int, memory int64) {
	l.StreamsInbound = max(l.StreamsInbound, streams)
	l.Streams = max(l.Streams, l.StreamsInbound+l.StreamsOutbound)
	l.Memory = max(l.Memory, memory)
}

// admit raises a limit to at least these inbound connections, including the file descriptors for TCP.
func admit(l *rcmgr.BaseLimit, conns int) {
	l.ConnsInbound = max(l.ConnsInbound, conns)
	l.Conns = max(l.Conns, l.ConnsInbound+l.ConnsOutbound)
	l.FD = max(l.FD, l.Conns)
}

package publicnet

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	circuit "github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	identifypb "github.com/libp2p/go-libp2p/p2p/protocol/identify/pb"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"
	"github.com/libp2p/go-msgio/pbio"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/multiformats/go-multistream"
	"google.golang.org/protobuf/proto"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

const (
	// trimTime is when a busy server's connection manager closes a connection that holds no reservation.
	trimTime = time.Minute
	// addrMemory is how long go-libp2p keeps a peer's addresses after its last connection.
	addrMemory = 15 * time.Minute
	staleAddrs = 12 // former IP addresses, each with both transports
	subnets    = 50 * 256
)

// traits are the habits that a server has for life.
type traits struct {
	silent bool
	delay  time.Duration // before each answer
	relay  relayKind
	stale  bool
	zone   string // of its DNS name, or ""
}

func (n *Network) drawTraits() traits {
	s := n.settings
	t := traits{silent: n.chance(s.Silent), stale: n.chance(s.StaleAddrs)}
	if n.chance(s.Slow) {
		t.delay = time.Second + time.Duration(n.rand.Int64N(int64(2*time.Second)))
	}
	if n.chance(s.Relays) {
		t.relay = openRelay
		if n.chance(s.FullRelays) {
			t.relay = fullRelay
		}
	}
	if n.chance(s.Names) {
		t.zone = liveZone
		if n.chance(s.DeadNames) {
			t.zone = deadZone
		}
	}
	return t
}

// A server is one DHT server. Network.mu guards the second group of fields.
type server struct {
	traits
	net      *Network
	number   int
	id       peer.ID
	identity crypto.PrivKey
	key      keyspace.Key
	addr     netip.Addr

	dead      bool
	referral  *pb.Message_Peer // nil until it is first named
	nic       *fabric.NIC      // nil until it is first dialled
	listeners []transport.Listener
	clients   map[peer.ID]*client
	records   map[string]*records
}

// A client is a peer that has connected to a server.
type client struct {
	addrs       [][]byte
	conns       int
	left        time.Time             // when the last connection ended
	reservation transport.CapableConn // or nil
}

func (n *Network) newServer(t traits) *server {
	seed := binary.BigEndian.AppendUint64(make([]byte, 24), n.rand.Uint64())
	identity, _, _ := crypto.GenerateEd25519Key(bytes.NewReader(seed)) // the seed is long enough
	id, _ := peer.IDFromPrivateKey(identity)                           // every such key has one
	subnet, host := n.born%subnets, n.born/subnets
	n.born++
	return &server{traits: t, net: n, number: n.born, id: id, identity: identity, key: keyspace.Of([]byte(id)),
		addr: netip.AddrFrom4([4]byte{byte(40 + subnet>>8), byte(subnet), byte(host), byte(100 + host>>8)})}
}

// describe returns the server with the addresses of a default Kubo. The peers here can dial only TCP and QUIC over IPv4.
func (s *server) describe() *pb.Message_Peer {
	if s.referral != nil {
		return s.referral
	}
	addrs := addrsAt(s.addr)
	for _, browsers := range []string{"quic-v1/webtransport", "webrtc-direct"} {
		addrs = append(addrs, ma.StringCast(fmt.Sprintf("/ip4/%s/udp/%d/%s", s.addr, port, browsers)))
	}
	if s.number%3 == 0 {
		addrs = append(addrs, addrsAt(netip.MustParseAddr(fmt.Sprintf("2a00:%x::1", uint16(s.number))))...)
	}
	if s.zone != "" {
		addrs = append(addrs, ma.StringCast(fmt.Sprintf("/dns4/%s%s/tcp/%d/tls/ws", s.addr, s.zone, port)))
	}
	for i := 0; s.stale && i < staleAddrs; i++ {
		former := s.addr.As4()
		former[3] = byte(10 + 20*i) // on both sides of the present address
		addrs = append(addrs, addrsAt(netip.AddrFrom4(former))...)
	}
	s.referral = pb.RawPeerInfosToPBPeers([]peer.AddrInfo{{ID: s.id, Addrs: addrs}})[0]
	return s.referral
}

// listen makes a live server ready for a dial.
func (s *server) listen() error {
	if s.dead || s.nic != nil {
		return nil
	}
	s.nic = s.net.fabric.NIC(s.addr, fabric.Line{})
	t := s.nic.NewTransport(s.id, s.identity, &network.NullResourceManager{})
	for _, at := range addrsAt(s.addr) {
		l, err := t.Listen(onFabric(s.addr, at))
		if err != nil {
			return err
		}
		s.listeners = append(s.listeners, l)
		s.net.tasks.Go(func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				s.net.tasks.Go(func() { s.serve(c, at) })
			}
		})
	}
	return nil
}

// leave ends a server without closing its connections.
func (s *server) leave() {
	if s.nic != nil {
		s.nic.Crash()
	}
	for _, l := range s.listeners {
		_ = l.Close() // the crash may have closed it
	}
	s.dead, s.nic, s.listeners = true, nil, nil
}

// withClient calls f with the server's knowledge of a peer, and with Network.mu held.
func (s *server) withClient(p peer.ID, f func(*client)) {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	if s.clients == nil {
		s.clients = make(map[peer.ID]*client)
	}
	if s.clients[p] == nil {
		s.clients[p] = new(client)
	}
	f(s.clients[p])
}

// A session is a server's end of a connection.
type session struct {
	*server
	conn      transport.CapableConn
	observed  ma.Multiaddr
	protocols *multistream.MultistreamMuxer[string]
}

// serve answers the streams of a connection that has arrived at one of the server's addresses.
func (s *server) serve(conn transport.CapableConn, at ma.Multiaddr) {
	x := &session{s, conn, slices.Concat(conn.RemoteMultiaddr()[:1], at[1:]), multistream.NewMultistreamMuxer[string]()}
	s.withClient(conn.RemotePeer(), func(c *client) { c.conns++ })
	defer x.end()
	defer time.AfterFunc(trimTime, x.trim).Stop()
	x.protocols.AddHandler(identify.ID, x.identify)
	x.protocols.AddHandler(identify.IDPush, x.learnAddrs)
	x.protocols.AddHandler(ping.ID, echo)
	x.protocols.AddHandler(dhtProtocol, x.answerAll)
	if s.relay != noRelay {
		x.protocols.AddHandler(circuit.ProtoIDv2Hop, x.hop)
	}
	s.net.tasks.Go(x.askIdentity)
	for stream, err := conn.AcceptStream(); err == nil; stream, err = conn.AcceptStream() {
		s.net.tasks.Go(func() {
			defer stream.Close()
			_ = x.protocols.Handle(stream) // a stream ends with an error
		})
	}
}

func (x *session) trim() {
	x.withClient(x.conn.RemotePeer(), func(c *client) {
		if c.reservation != x.conn {
			_ = x.conn.Close()
		}
	})
}

func (x *session) end() {
	_ = x.conn.Close()
	x.withClient(x.conn.RemotePeer(), func(c *client) {
		c.conns--
		c.left = time.Now()
		if c.reservation == x.conn {
			c.reservation = nil
		}
	})
}

func (x *session) identify(_ string, stream io.ReadWriteCloser) error {
	x.net.mu.Lock()
	addrs := x.describe().Addrs
	x.net.mu.Unlock()
	return write(stream, &identifypb.Identify{Protocols: x.protocols.Protocols(), ListenAddrs: addrs, ObservedAddr: x.observed.Bytes()})
}

func (x *session) askIdentity() {
	if stream, err := x.conn.OpenStream(context.Background()); err == nil {
		defer stream.Close()
		_ = x.learnAddrs("", multistream.NewMSSelect(stream, identify.ID)) // the peer then stays without addresses
	}
}

func (x *session) learnAddrs(_ string, stream io.ReadWriteCloser) error {
	m := new(identifypb.Identify)
	if err := pbio.NewDelimitedReader(stream, network.MessageSizeMax).ReadMsg(m); err != nil {
		return err
	}
	public := slices.DeleteFunc(m.ListenAddrs, func(b []byte) bool {
		a, err := ma.NewMultiaddrBytes(b)
		return err != nil || !manet.IsPublicAddr(a)
	})
	x.withClient(x.conn.RemotePeer(), func(c *client) { c.addrs = public })
	return nil
}

func echo(_ string, stream io.ReadWriteCloser) error {
	_, err := io.CopyBuffer(stream, stream, make([]byte, ping.PingSize))
	return err
}

// write sends a message and its length at once, since each write is an event of the network.
func write(w io.Writer, m proto.Message) error {
	b, err := proto.MarshalOptions{}.MarshalAppend(binary.AppendUvarint(nil, uint64(proto.Size(m))), m)
	if err == nil {
		_, err = w.Write(b)
	}
	return err
}

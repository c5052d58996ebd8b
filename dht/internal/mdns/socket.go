package mdns

import (
	"errors"
	"fmt"
	"iter"
	"net"
	"slices"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

const (
	port = 5353
	// packetSizeMax is the largest message of multicast DNS, in bytes.
	packetSizeMax = 9000
)

// A socket is a member of the multicast group of one IP version.
type socket struct {
	conn       *net.UDPConn
	multicast  multicaster
	group      *net.UDPAddr
	interfaces []net.Interface // those that have joined
}

// multicaster is the part that packages ipv4 and ipv6 have in common.
type multicaster interface {
	JoinGroup(*net.Interface, net.Addr) error
	SetMulticastInterface(*net.Interface) error
}

type sockets []*socket

// listen joins the groups on all interfaces. One IP version is enough.
func listen() (all sockets, _ error) {
	v4, err4 := join("udp4", net.IPv4(224, 0, 0, 251), func(c net.PacketConn) multicaster { return ipv4.NewPacketConn(c) })
	v6, err6 := join("udp6", net.ParseIP("ff02::fb"), func(c net.PacketConn) multicaster { return ipv6.NewPacketConn(c) })
	if err4 != nil && err6 != nil {
		return nil, fmt.Errorf("listen for mDNS: %w", errors.Join(err4, err6))
	}
	return slices.DeleteFunc(sockets{v4, v6}, func(s *socket) bool { return s == nil }), nil
}

func join(network string, group net.IP, wrap func(net.PacketConn) multicaster) (*socket, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	s := &socket{group: &net.UDPAddr{IP: group, Port: port}}
	if s.conn, err = net.ListenUDP(network, s.group); err != nil { // with a group's address it shares the port
		return nil, err
	}

	s.multicast = wrap(s.conn)
	const wanted = net.FlagUp | net.FlagMulticast
	for _, i := range interfaces {
		if i.Flags&wanted == wanted && s.multicast.JoinGroup(&i, s.group) == nil {
			s.interfaces = append(s.interfaces, i)
		}
	}
	if len(s.interfaces) == 0 {
		return nil, errors.Join(fmt.Errorf("no interface joins %s", group), s.conn.Close())
	}
	return s, nil
}

// send sends a packet on all interfaces. One that fails may be down, and is tried again with the next packet.
func (all sockets) send(packet []byte) {
	for _, s := range all {
		for _, i := range s.interfaces {
			if s.multicast.SetMulticastInterface(&i) == nil {
				_, _ = s.conn.WriteToUDP(packet, s.group)
			}
		}
	}
}

func (all sockets) close() {
	for _, s := range all {
		_ = s.conn.Close() // nothing waits to be sent
	}
}

// packets yields what arrives, until the socket is closed. A packet is valid until the next.
func (s *socket) packets() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		buffer := make([]byte, packetSizeMax)
		for {
			n, err := s.conn.Read(buffer)
			if err != nil && n == 0 { // Windows reports a longer packet with its beginning
				return
			}
			if !yield(buffer[:n]) {
				return
			}
		}
	}
}

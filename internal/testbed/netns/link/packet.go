package link

import (
	"encoding/binary"
	"net/netip"
)

// IPv4 (RFC 791): version and header length, …, protocol at 9, source at 12, destination
// at 16. TCP (RFC 9293): ports at 0 and 2, sequence number at 4, acknowledgment at 8,
// data offset at 12, flags at 13, checksum at 16. UDP (RFC 768): ports, length, checksum at 6.
const (
	ipHeader  = 20
	ipCheck   = 10
	tcpHeader = 20
	udpHeader = 8
	protoTCP  = 6
	protoUDP  = 17

	flagFIN = 0x01
	flagSYN = 0x02
	flagRST = 0x04
	flagACK = 0x10
)

func destination(p []byte) (netip.Addr, bool) {
	if len(p) < ipHeader || p[0]>>4 != 4 {
		return netip.Addr{}, false
	}
	return netip.AddrFrom4([4]byte(p[16:20])), true
}

// tcp returns the TCP segment of an IPv4 packet, or nil for another protocol, a later fragment or a short packet.
func tcp(p []byte) []byte { return payload(p, protoTCP, tcpHeader) }

// udp is like tcp, for a UDP datagram.
func udp(p []byte) []byte { return payload(p, protoUDP, udpHeader) }

func payload(p []byte, proto byte, header int) []byte {
	size := int(p[0]&15) * 4
	fragment := binary.BigEndian.Uint16(p[6:]) & 0x1fff
	if p[9] != proto || fragment != 0 || size < ipHeader || len(p) < size+header {
		return nil
	}
	return p[size:]
}

// opens tells whether a packet asks for a new TCP connection.
func opens(p []byte) bool {
	t := tcp(p)
	return t != nil && t[13]&(flagSYN|flagACK) == flagSYN
}

// resetFor returns the TCP reset with which a host without the connection would answer p. It returns nil if p is not
// TCP, or is a reset itself. p must be a packet that destination accepts.
func resetFor(p []byte) []byte {
	t := tcp(p)
	if t == nil || t[13]&flagRST != 0 {
		return nil
	}

	// The IP header has a TTL of 64, and p's addresses swapped.
	r := make([]byte, ipHeader+tcpHeader)
	r[0], r[8], r[9] = 4<<4|ipHeader/4, 64, protoTCP
	binary.BigEndian.PutUint16(r[2:], uint16(len(r)))
	copy(r[12:16], p[16:20])
	copy(r[16:20], p[12:16])
	binary.BigEndian.PutUint16(r[10:], checksum(0, r[:ipHeader]))

	// The TCP header has p's ports swapped. The sender accepts a reset only if its numbers fit: it continues from p's
	// acknowledgment, or else acknowledges p, in which SYN and FIN count as one byte each.
	s := r[ipHeader:]
	copy(s[0:2], t[2:4])
	copy(s[2:4], t[0:2])
	s[12] = tcpHeader / 4 << 4
	if t[13]&flagACK != 0 {
		s[13] = flagRST
		copy(s[4:8], t[8:12]) // the sequence number that the sender expects
	} else {
		s[13] = flagRST | flagACK
		size := max(0, len(t)-int(t[12]>>4)*4)
		for _, flag := range []byte{flagSYN, flagFIN} {
			if t[13]&flag != 0 {
				size++
			}
		}
		binary.BigEndian.PutUint32(s[8:], binary.BigEndian.Uint32(t[4:])+uint32(size))
	}

	// TCP's checksum also covers a pseudo-header of protocol, length and both addresses.
	pseudo := uint32(protoTCP) + tcpHeader
	binary.BigEndian.PutUint16(s[16:], checksum(sum(pseudo, r[12:20]), s))
	return r
}

// checksum is the Internet checksum (RFC 1071) of b, continued from the partial sum begin.
func checksum(begin uint32, b []byte) uint16 {
	s := sum(begin, b)
	for s > 0xffff {
		s = s>>16 + s&0xffff
	}
	return ^uint16(s)
}

func sum(s uint32, b []byte) uint32 {
	for ; len(b) >= 2; b = b[2:] {
		s += uint32(binary.BigEndian.Uint16(b))
	}
	if len(b) == 1 {
		s += uint32(b[0]) << 8
	}
	return s
}

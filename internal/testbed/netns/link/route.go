package link

import (
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/netns/nat"
)

// leave applies the NAT of the host's routers to an outbound packet. It returns false if one of them drops it.
func (h *host) leave(now time.Time, p []byte) bool {
	for _, r := range h.routers {
		seen, ok := ends(p)
		if !ok {
			return false
		}
		from, ok := r.Out(now, seen)
		if !ok {
			return false
		}
		rewrite(p, srcAddr, srcPort, from)
	}
	return true
}

// enter does the same for a packet to the host.
func (h *host) enter(now time.Time, p []byte) bool {
	for i := len(h.routers) - 1; i >= 0; i-- {
		seen, ok := ends(p)
		if !ok {
			return false
		}
		to, ok := h.routers[i].In(now, seen)
		if !ok {
			return false
		}
		rewrite(p, dstAddr, dstPort, to)
	}
	return true
}

// The offsets of a packet's endpoints: addresses in the IP header, ports in TCP's and UDP's.
const (
	srcAddr, dstAddr = 12, 16
	srcPort, dstPort = 0, 2

	dontFragment = 0x4000
)

// ends returns the endpoints and flags of a packet. ok is false for those that a router does not forward: all but
// unfragmented TCP and UDP packets.
func ends(p []byte) (seen nat.Packet, ok bool) {
	if binary.BigEndian.Uint16(p[6:])&^dontFragment != 0 {
		return seen, false
	}
	if u := udp(p); u != nil {
		seen.From, seen.To = end(p, srcAddr, u, srcPort), end(p, dstAddr, u, dstPort)
		return seen, true
	}
	t := tcp(p)
	if t == nil {
		return seen, false
	}
	return nat.Packet{
		TCP: true, From: end(p, srcAddr, t, srcPort), To: end(p, dstAddr, t, dstPort),
		Begins: t[13]&flagSYN != 0, Ends: t[13]&flagFIN != 0, Breaks: t[13]&flagRST != 0,
	}, true
}

func end(p []byte, addr int, segment []byte, port int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte(p[addr:addr+4])), binary.BigEndian.Uint16(segment[port:]))
}

// rewrite replaces one endpoint of a packet that ends accepts, and corrects its checksums.
func rewrite(p []byte, addr, port int, to netip.AddrPort) {
	segment, check, optional := udp(p), 6, true
	if segment == nil {
		segment, check, optional = tcp(p), 16, false
	}
	is := to.Addr().As4()
	was := append(append([]byte{}, p[addr:addr+4]...), segment[port:port+2]...)
	copy(p[addr:], is[:])
	binary.BigEndian.PutUint16(segment[port:], to.Port())
	fixChecksum(p[ipCheck:], was[:4], is[:])
	if optional && binary.BigEndian.Uint16(segment[check:]) == 0 {
		return // in UDP, 0 means no checksum
	}
	fixChecksum(segment[check:], was, append(is[:], segment[port:port+2]...))
	if optional && binary.BigEndian.Uint16(segment[check:]) == 0 {
		binary.BigEndian.PutUint16(segment[check:], 0xffff) // equals 0 in one's complement, but means a checksum
	}
}

// fixChecksum corrects a checksum for bytes that have changed (RFC 1624).
func fixChecksum(check, was, is []byte) {
	s := uint32(^binary.BigEndian.Uint16(check))
	for i := 0; i < len(was); i += 2 {
		s += uint32(^binary.BigEndian.Uint16(was[i:]))
	}
	binary.BigEndian.PutUint16(check, checksum(s, is))
}

package link_test

import (
	"encoding/binary"
	"net/netip"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/netns/link"
	"github.com/p2pnode/p2pnode/internal/testbed/netns/nat"
)

// seal puts ports and right checksums into a packet.
func seal(p []byte, from, to uint16) []byte {
	s, at := p[20:], map[byte]int{tcp: 16, udp: 6}[p[9]]
	binary.BigEndian.PutUint16(s, from)
	binary.BigEndian.PutUint16(s[2:], to)
	binary.BigEndian.PutUint16(p[10:], ^sum(p[:20]))
	binary.BigEndian.PutUint16(s[at:], ^sum(pseudo(p), s))
	return p
}

func pseudo(p []byte) []byte {
	return append(append([]byte{}, p[12:20]...), 0, p[9], byte((len(p)-20)>>8), byte(len(p)-20))
}

// sum adds up as RFC 1071 says; with a right checksum among them it is 0xffff.
func sum(parts ...[]byte) uint16 {
	s := 0
	for _, b := range parts {
		for i := 0; i < len(b); i += 2 {
			s += int(b[i])<<8 + int(b[i+1])
		}
	}
	for s > 0xffff {
		s = s>>16 + s&0xffff
	}
	return uint16(s)
}

func ports(p []byte) [2]uint16 {
	return [2]uint16{binary.BigEndian.Uint16(p[20:]), binary.BigEndian.Uint16(p[22:])}
}

// What leaves a home comes from its public address, and answers find back; all else stays outside.
func TestRouters(t *testing.T) {
	carried := []nat.Options{{}, {Renumbers: true, Seed: 5}}
	for _, proto := range []byte{udp, tcp} {
		w := newWorld(3, link.Options{Latency: func(int, int) time.Duration { return 10 * time.Millisecond }})
		w.SetRouters(0, carried...)
		inside := [4]byte{192, 168, 0, 2}
		sent := packet(0, 1, 100, proto)
		copy(sent[12:], inside[:])
		w.Send(w.now, 0, seal(sent, 4101, 80))
		w.Send(w.now, 1, seal(packet(1, 0, 100, proto), 80, 4101)) // nobody has the port
		w.run()
		if len(w.out) != 1 || [4]byte(w.out[0].Packet[12:16]) != addr(0).As4() {
			t.Fatalf("protocol %d: %d packets come out, want one of the router", proto, len(w.out))
		}
		got := w.out[0].Packet
		if ports(got)[0] == 4101 || ports(got)[1] != 80 {
			t.Errorf("protocol %d: from port %d to %d", proto, ports(got)[0], ports(got)[1])
		}
		w.Send(w.now, 2, seal(packet(2, 0, 100, proto), 80, ports(got)[0])) // a stranger
		w.Send(w.now, 1, seal(packet(1, 0, 100, proto), 80, ports(got)[0]))
		w.run()
		if len(w.out) != 2 || w.out[1].Host != 0 || [4]byte(w.out[1].Packet[16:20]) != inside || ports(w.out[1].Packet)[1] != 4101 {
			t.Fatalf("protocol %d: %d packets come out, want one more, the answer", proto, len(w.out))
		}
		for i, d := range w.out {
			if sum(d.Packet[:20]) != 0xffff || sum(pseudo(d.Packet), d.Packet[20:]) != 0xffff {
				t.Errorf("protocol %d: packet %d has a wrong checksum", proto, i)
			}
		}
		if n := w.Count(w.now, 0); n.Open != 1 || n.All != 1 {
			t.Errorf("protocol %d: the router has seen %+v", proto, n)
		}
		if lost := w.Traffic(1).Lost + w.Traffic(2).Lost; lost != 2 {
			t.Errorf("protocol %d: %d packets are lost, want those that nobody asked for", proto, lost)
		}
	}
}

// Other packets than TCP's and UDP's, and parts of one, do not pass.
func TestRoutersDrop(t *testing.T) {
	w := newWorld(2, link.Options{})
	w.SetRouters(0, nat.Options{})
	part := packet(0, 1, 100, udp)
	part[6] = 0x20 // more fragments
	w.Send(w.now, 0, part)
	w.Send(w.now, 0, packet(0, 1, 100, 1))
	w.Send(w.now, 0, packet(0, 0, 100, udp)) // itself, by the address outside
	if w.run(); len(w.out) != 0 || w.Traffic(0).Lost != 3 {
		t.Errorf("%d of 3 packets come out", len(w.out))
	}
	if n := w.Count(w.now, 1); n != (nat.Count{}) {
		t.Errorf("a host without a router has %+v", n)
	}
}

// A rebooted router lets no answer to an old connection in, and a new address replaces the old one.
func TestReboot(t *testing.T) {
	w := newWorld(2, link.Options{})
	w.SetRouters(0, nat.Options{})
	arrives := func(from int, to netip.Addr) bool {
		p := packet(from, 1-from, 100, udp)
		copy(p[16:], to.AsSlice())
		before := len(w.out)
		w.Send(w.now, from, seal(p, 4101, 4101))
		w.run()
		return len(w.out) > before
	}
	if !arrives(0, addr(1)) || !arrives(1, addr(0)) {
		t.Fatal("no answer before the reboot")
	}
	w.Reboot(0, addr(0))
	if arrives(1, addr(0)) {
		t.Error("the router remembers a connection")
	}
	fresh := addr(9)
	w.Reboot(0, fresh)
	if !arrives(0, addr(1)) || [4]byte(w.out[len(w.out)-1].Packet[12:16]) != fresh.As4() {
		t.Fatal("no packet from the new address")
	}
	if old, now := arrives(1, addr(0)), arrives(1, fresh); old || !now {
		t.Errorf("answer to the old address arrives: %t, to the new one: %t", old, now)
	}
}

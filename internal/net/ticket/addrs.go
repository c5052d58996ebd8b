package ticket

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// An address is encoded as
//
//	flags (1) | IP (4 or 16) | port (2, big-endian) | the relay's key (32)
//
// The key is present only with byRelay and without bySame. Most peers listen for TCP and QUIC on the same port, and one
// entry then stands for both. If the flags are 0, a length and a whole multiaddr follow instead.
const (
	byTCP = 1 << iota
	byQUIC
	overIP6
	byRelay
	bySame // the relay is that of the previous entry
)

// A spot is one entry of the encoding: an IP address and a port, with the transports that listen there.
type spot struct {
	kinds byte // byTCP, byQUIC
	ip    string
	port  string
	relay string // the relay's key; empty for a direct address
	other string // a whole multiaddr that has no compact form; the other fields are then empty
}

// spotOf converts an address. The compact form covers TCP and QUIC on an IP address, directly or through a relay with
// an Ed25519 key.
func spotOf(a ma.Multiaddr) spot {
	other := spot{other: string(a.Bytes())}
	startsWithIP := len(a) >= 2 && (a[0].Code() == ma.P_IP4 || a[0].Code() == ma.P_IP6)
	if !startsWithIP {
		return other
	}
	s, rest := spot{ip: string(a[0].RawValue()), port: string(a[1].RawValue())}, a[2:]
	switch {
	case a[1].Code() == ma.P_TCP:
		s.kinds = byTCP
	case a[1].Code() == ma.P_UDP && len(rest) > 0 && rest[0].Code() == ma.P_QUIC_V1:
		s.kinds, rest = byQUIC, rest[1:]
	default:
		return other
	}
	if len(rest) == 0 {
		return s
	}

	// Only /p2p/RELAY/p2p-circuit may follow the transport.
	if len(rest) != 2 || rest[0].Code() != ma.P_P2P || rest[1].Code() != ma.P_CIRCUIT {
		return other
	}
	key, ok := bytes.CutPrefix(rest[0].RawValue(), ed25519)
	s.relay = string(key)
	if !ok || len(key) != 32 {
		return other
	}
	return s
}

// appendAddrs appends at most AddrsMax of a peer's addresses.
func appendAddrs(b []byte, addrs []ma.Multiaddr) []byte {
	// Merge the addresses that differ only in their transport.
	var spots []spot
	for _, a := range addrs[:min(len(addrs), AddrsMax)] {
		s := spotOf(a)
		i := slices.IndexFunc(spots, func(o spot) bool { return o.ip == s.ip && o.port == s.port && o.relay == s.relay && o.other == s.other })
		if i >= 0 {
			spots[i].kinds |= s.kinds
		} else {
			spots = append(spots, s)
		}
	}

	// Write the entries. relay is the key of the previous compact one.
	relay := ""
	for _, s := range spots {
		if s.other != "" {
			b = long(append(b, 0), []byte(s.other))
			continue
		}

		flags := s.kinds
		if len(s.ip) == 16 {
			flags |= overIP6
		}
		if s.relay != "" {
			flags |= byRelay
		}
		same := s.relay != "" && s.relay == relay
		if same {
			flags |= bySame
		}

		b = append(append(append(b, flags), s.ip...), s.port...)
		relay = s.relay
		if !same {
			b = append(b, relay...)
		}
	}
	return b
}

// addrs decodes the rest of the input as addresses. It is the inverse of appendAddrs.
func (r *reader) addrs() (list []ma.Multiaddr) {
	var relay []byte
	for r.Len() > 0 && len(list) < AddrsMax {
		flags := r.Byte()
		if flags == 0 {
			a, err := ma.NewMultiaddrBytes(r.Sized(sizeMax))
			r.Require(err == nil)
			list = append(list, a)
			continue
		}

		// A compact entry. start is the first component of its multiaddrs, in binary form.
		ip := ma.P_IP4
		if flags&overIP6 != 0 {
			ip = ma.P_IP6
		}
		start := append(binary.AppendUvarint(nil, uint64(ip)), r.Bytes(ma.ProtocolWithCode(ip).Size/8)...)
		port := r.Bytes(2)

		// With bySame, the previous entry's relay stays, and there must be one.
		switch {
		case flags&byRelay == 0:
			relay = nil
		case flags&bySame == 0:
			relay = r.Bytes(32)
		}
		r.Require(flags&byRelay == 0 || relay != nil)
		if r.Err() != nil {
			return nil
		}

		if flags&byQUIC != 0 {
			list = append(list, r.addr(start, ma.P_UDP, port, binary.AppendUvarint(nil, ma.P_QUIC_V1), relay))
		}
		if flags&byTCP != 0 {
			list = append(list, r.addr(start, ma.P_TCP, port, nil, relay))
		}
	}

	r.Require(r.Len() == 0)
	return list
}

// addr builds a multiaddr from the binary forms of its parts. more follows the port, and relay may be nil.
func (r *reader) addr(start []byte, transport int, port, more, relay []byte) ma.Multiaddr {
	b := append(binary.AppendUvarint(bytes.Clone(start), uint64(transport)), port...)
	b = append(b, more...)
	if relay != nil {
		b = long(binary.AppendUvarint(b, ma.P_P2P), append(bytes.Clone(ed25519), relay...))
		b = binary.AppendUvarint(b, ma.P_CIRCUIT)
	}
	a, err := ma.NewMultiaddrBytes(b)
	r.Require(err == nil)
	return a
}

// Relays returns the relays through which the issuer is reached. They are entry points to the network even while the
// issuer is offline.
func (t Ticket) Relays() []peer.AddrInfo { return RelaysOf(t.Peer.Addrs) }

// RelaysOf returns the relays that addresses lead through.
func RelaysOf(addrs []ma.Multiaddr) []peer.AddrInfo {
	var relays []ma.Multiaddr
	for _, a := range addrs {
		relay, rest := ma.SplitFunc(a, func(c ma.Component) bool { return c.Code() == ma.P_CIRCUIT })
		if _, id := peer.SplitAddr(relay); len(rest) > 0 && id != "" {
			relays = append(relays, relay)
		}
	}
	list, _ := peer.AddrInfosFromP2pAddrs(relays...) // each names its peer
	return list
}

package dialerr

import (
	ma "github.com/multiformats/go-multiaddr"
)

// Words describes the cause as a predicate: the caller puts the peer in front, as in "the provider " + c.Words().
func (c Cause) Words() string {
	switch c {
	case Refused:
		return "refuses connections: the machine is up, but no node listens on that port"
	case Silent:
		return "does not respond: it is offline, or behind a NAT router or firewall"
	case Router:
		return "is offline, or behind a NAT router with no relay reservation"
	case Routers:
		return "is offline, or behind a NAT router like this node, with no relay between them"
	case Unrelayed:
		return "is unreachable through its relay: the peer or the relay is offline, or the reservation has ended"
	case Limited:
		return "is reachable only through a limited relay, which carries no content, and hole punching between the NAT routers failed"
	case Key:
		return "fails the security handshake: it probably has a different pre-shared key"
	case Stalled:
		return "accepts connections, but the handshake times out: the line is congested, or it is overloaded or suspended"
	case StalledOrKey:
		return Stalled.Words() + ", or in a private network has a different pre-shared key"
	case Dropped:
		return "hangs up during the handshake: it is stopping, overloaded or rejects this node"
	case DroppedOrKey:
		return Dropped.Words() + ", or in a private network has a different pre-shared key"
	case RelayFull:
		return "is behind a relay that is full: its limit of circuits is reached"
	case RelayDenies:
		return "is behind a relay that denies the connection"
	case Stranger:
		return "is no longer at its address: a different peer ID answers there"
	case Banned:
		return "is banned by this node"
	case Filtered:
		return "has only addresses in a foreign private network, or in this node's addr_filters"
	case OwnFilter:
		return "is at an address that this node's addr_filters refuse"
	case Rejected:
		return "closes the connection just after the handshake: it filters or bans this node, or is stopping"
	case Nowhere:
		return "has no known address"
	case Skipped:
		return "has no address that this node can dial"
	case NoWay:
		return "is unreachable: this machine has no route to its network"
	case Clock:
		return "has a certificate that is not valid yet: this machine's clock is behind"
	}
	return "is unreachable"
}

// Describe is Words for the cause of a dial's error. It tells mere silence from the network's word that the peer is gone.
func (c Cause) Describe(err error) string {
	seemsOffline := c == Silent || c == Router || c == Routers
	if seemsOffline && Unanswered(err) {
		return c.Words() + " (nothing has answered, so the line may also be down or congested)"
	}
	return c.Words()
}

const viaRelay = "--via RELAY, where RELAY is the address of a public machine that runs p2pnode daemon --relay"

// Remedy returns advice for a receiver that cannot reach the sender of some content. It is empty for Unknown.
func (c Cause) Remedy() string {
	const reshare = "share again with --internet, --port-mapping or " + viaRelay
	switch c {
	case Refused:
		return "ask the sender to keep p2pnode share or p2pnode daemon running"
	case Silent, Router, Routers:
		return "check that the sender is online; if it is on another network, ask it to " + reshare
	case Limited:
		return "ask the sender to share again with --port-mapping or " + viaRelay
	case RelayFull:
		return "try again when other transfers have ended, or " + Limited.Remedy()
	case Dropped:
		return Stalled.DialRemedy()
	}
	return c.DialRemedy()
}

// DialRemedy is Remedy for a peer that is dialled for its own sake, such as a bootstrap peer. It is empty for Unknown.
func (c Cause) DialRemedy() string {
	const open = "run p2pnode daemon --port-mapping there, or connect it to a public machine that runs p2pnode daemon --relay"
	switch c {
	case Refused:
		return "run p2pnode daemon on that machine; p2pnode id there prints its current addresses"
	case Silent, Router, Routers:
		return "check that the peer is online; if it is behind NAT, " + open
	case Limited:
		return "the peer needs an open port or a full relay: " + open
	case Unrelayed, Stranger, Nowhere:
		return "run p2pnode doctor on the other machine; p2pnode id there prints its current addresses"
	case Key:
		return "give both nodes the same key, or none; p2pnode config get psk_file prints the key's path"
	case Stalled:
		return "try again, and check that p2pnode status answers on that machine"
	case RelayFull:
		return "try again when other transfers through the relay have ended"
	case RelayDenies:
		return "ask the relay's operator to run p2pnode relay allow with the ID of the peer behind it"
	case StalledOrKey, Dropped, DroppedOrKey:
		return Stalled.DialRemedy() + "; in a private network, compare the psk_file of both nodes"
	case Banned:
		return "lift the ban with p2pnode peers allow PEER"
	case Filtered:
		return "check p2pnode config get addr_filters; a peer in another private network needs a relay or a forwarded port"
	case OwnFilter:
		return "remove its subnet from the setting addr_filters, which p2pnode config get addr_filters prints, and restart the daemon"
	case Rejected:
		return "ask its operator to check p2pnode config get addr_filters and p2pnode doctor there"
	case Skipped:
		return "compare the transports that p2pnode id prints here and there; a node with a psk_file cannot use QUIC"
	case NoWay:
		return "check that this machine is online, and that p2pnode id shows the same IP version (IPv4 or IPv6) here and there"
	case Clock:
		return "set this machine's clock"
	}
	return ""
}

// Explain returns the error of a dial in plain words about subject, with a method Remedy. own are the addresses of
// this machine. An error that is not understood is returned as it is.
func Explain(subject string, err error, own []ma.Multiaddr) error {
	c := Of(err).From(own)
	if c == Unknown {
		return err
	}
	return &explained{subject, c, err}
}

type explained struct {
	subject string
	cause   Cause
	err     error
}

func (e *explained) Error() string  { return e.subject + " " + e.cause.Describe(e.err) }
func (e *explained) Remedy() string { return e.cause.Remedy() }
func (e *explained) Unwrap() error  { return e.err }

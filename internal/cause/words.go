package cause

// Words say the cause of a peer, in a sentence of which the subject is left out.
func (c Cause) Words() string {
	switch c {
	case Refused:
		return "refuses connections: the machine is on, and the node is not"
	case Silent:
		return "does not answer: it is off, or behind a router or firewall that lets nobody in"
	case Router:
		return "is behind a router (NAT) and has no relay, or it is gone"
	case Routers:
		return "is behind a router (NAT), as this node is, and there is no relay to pass both; or it is gone"
	case Unrelayed:
		return "cannot be reached through its relay: it is off, or has lost its connection"
	case Limited:
		return "is reached only through a relay that carries little data, and hole punching failed: the routers let no direct connection through"
	case Key:
		return "accepts connections, and does not understand this node: it has another private-network key"
	case Stranger:
		return "has moved: another peer answers at its address"
	case Banned:
		return "is banned here"
	case Nowhere:
		return "has told nobody an address"
	case Skipped:
		return "has no address that this node can dial"
	case NoWay:
		return "cannot be reached from this machine, which has no network that leads there"
	case Clock:
		return "is refused, because the clock of this machine is behind"
	}
	return "could not be reached"
}

// What the sender can do to be reached from another network.
const (
	viaRelay = "--via RELAY, where RELAY is a machine with a public address that runs p2pnode daemon --relay"
	widen    = "ask the sender to share again with --internet, with --port-mapping, or with " + viaRelay
)

// Remedy is what to do about it; empty if nothing is known that helps.
func (c Cause) Remedy() string {
	switch c {
	case Refused:
		return "start p2pnode daemon there"
	case Silent:
		return "see that it runs; if it is behind a router, " + widen
	case Router, Routers:
		return widen
	case Limited:
		return "ask the sender to share again with --port-mapping, or with " + viaRelay
	case Unrelayed, Stranger, Nowhere:
		return "see that it runs and is connected: p2pnode doctor, there"
	case Key:
		return "give both the same psk_file, or none: p2pnode config get psk_file"
	case Banned:
		return "p2pnode peers allow PEER lets it come back"
	case Skipped:
		return "see that both can speak a transport: a node with a psk_file has TCP alone"
	case NoWay:
		return "see that this machine is online, and with which of IPv4 and IPv6"
	case Clock:
		return "set the clock"
	}
	return ""
}

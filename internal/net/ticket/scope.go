package ticket

// The scopes of a ticket, which say from where a receiver can use it.
const (
	Anywhere    = "anywhere"
	MostHomes   = "most-homes" // wherever a hole punch succeeds
	OverIPv6    = "over-ipv6"  // for receivers that have IPv6
	ThisNetwork = "this-network"
	ThisMachine = "this-machine"
)

// The sorts of addresses.
const (
	ByMappedPort     = "mapped-port"
	ByPublicAddress  = "public-address"
	ByRelay          = "relay"
	ByLimitedRelay   = "limited-relay"
	ByOpenIPv6       = "open-ipv6" // an open address or a relay, without IPv4
	ByIPv6           = "ipv6"      // global, but routers usually let nothing in
	ByPrivateAddress = "private-address"
	ByLoopback       = "loopback"
)

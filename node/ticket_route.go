package node

// Route says from where the receivers of a ticket reach its issuer.
type Route struct {
	// Works is "anywhere", "most-homes", "this-network" or "this-machine".
	Works string `json:"works"`
	// By is the address that reaches furthest: "public-address", "mapped-port", "relay", "limited-relay",
	// "ipv6", "private-address" or "loopback".
	By string `json:"by"`
	// Missing names the routes that were asked for and are not in the ticket, each with its cause.
	Missing string `json:"missing,omitempty"`
}

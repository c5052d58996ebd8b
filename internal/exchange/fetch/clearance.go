package fetch

// Clearance says whether a session that is no secret may name a CID to a peer.
type Clearance uint8

// The clearances.
const (
	Withheld Clearance = iota // it may not
	Pending                   // not yet: the peer is being asked whether it knows the CID
	Proven                    // it may, since the peer has shown that it knows the CID, or a block that leads to it
	Trusted                   // it may, like any other CID
)

// Allows reports whether the CID may be named.
func (c Clearance) Allows() bool { return c >= Proven }

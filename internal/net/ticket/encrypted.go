package ticket

import "github.com/libp2p/go-libp2p/core/peer"

// Limits of a private document's ticket, which people paste into chats.
const (
	// HeadsMax is the number of heads. There are several only after concurrent changes of membership.
	HeadsMax = 4
	// OthersMax is the number of members besides the issuer.
	OthersMax = 3
)

// The flags of a private document's ticket.
const (
	encryptedInternet = 1 << iota
	encryptedLink
)

// appendEncrypted appends a byte of flags, the number of heads, each head (32), the number of other members, and for
// each its ID and its addresses, both after their length.
func (d Doc) appendEncrypted(b []byte) []byte {
	var flags byte
	if d.Internet {
		flags |= encryptedInternet
	}
	if d.Link {
		flags |= encryptedLink
	}
	heads, others := d.Heads[:min(len(d.Heads), HeadsMax)], d.Others[:min(len(d.Others), OthersMax)]
	b = append(b, flags, byte(len(heads)))
	for _, h := range heads {
		b = append(b, h[:]...)
	}
	b = append(b, byte(len(others)))
	for _, p := range others {
		b = long(long(b, []byte(p.ID)), appendAddrs(nil, p.Addrs))
	}
	return b
}

// readEncrypted reads the fields that only the ticket of a private document has: its flags, its heads, and further
// peers to ask. Errors are left in r.
func (d *Doc) readEncrypted(r *reader) {
	flags := r.Byte()
	d.Encrypted = true
	d.Internet = flags&encryptedInternet != 0
	d.Link = flags&encryptedLink != 0
	heads := r.Byte()
	r.Require(heads <= HeadsMax)
	for ; heads > 0 && r.Err() == nil; heads-- {
		var h [32]byte
		r.Copy(h[:])
		d.Heads = append(d.Heads, h)
	}
	others := r.Byte()
	r.Require(others <= OthersMax)
	for ; others > 0 && r.Err() == nil; others-- {
		id, err := peer.IDFromBytes(r.Sized(sizeMax))
		addrs := newReader(r.Sized(sizeMax))
		d.Others = append(d.Others, peer.AddrInfo{ID: id, Addrs: addrs.addrs()})
		r.Require(err == nil && addrs.Err() == nil)
	}
}

// shorten drops the least useful member or address, and reports whether there was one.
func (d *Doc) shorten() bool {
	switch {
	case len(d.Others) > 0:
		d.Others = d.Others[:len(d.Others)-1]
	case len(d.Peer.Addrs) > 0:
		d.Peer.Addrs = d.Peer.Addrs[:len(d.Peer.Addrs)-1]
	default:
		return false
	}
	return true
}

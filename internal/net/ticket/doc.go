package ticket

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// Doc is the ticket of a document.
type Doc struct {
	ID       [32]byte
	Secret   *[32]byte     // redeems a role; nil if there is none to redeem
	Peer     peer.AddrInfo // the issuer
	Network  string        // of the issuer; empty if the ticket does not say
	Private  bool          // that network has a key
	Internet bool          // the members meet through the public IPFS network

	Encrypted bool            // the document is private; only then are the following written
	Link      bool            // it is the index of a person's devices
	Heads     [][32]byte      // the issuer's latest amendments
	Others    []peer.AddrInfo // members that may have the document too
}

// The versions of a document's ticket. Earlier releases refuse the later ones.
const (
	docVersionPlain     = 1
	docVersionInternet  = 2
	docVersionEncrypted = 3
)

// plainAddrsMax is how many addresses follow the seal. Earlier releases read eight, of which the seal is one.
const plainAddrsMax = 7

// String is the ticket as text: "p2pdoc", and in base32 its bytes: the version, the document (32), 0 or else 1 and
// the secret (32), the peer's ID, the seal, and up to seven multiaddrs. The last three each follow their length.
//
// The seal has the form of a multiaddr, /http-path, so that earlier releases take it for an address that they cannot
// dial. Its value is a CRC-32 of all other bytes of the ticket, flags, the network, and the remaining addresses (see
// addrs.go): in an internet ticket, all of them. Tickets of earlier releases have no seal.
//
// In version 3 all addresses are in the seal, after the fields that appendEncrypted describes.
func (d Doc) String() string {
	b := d.encode()
	for d.Encrypted && len(b) > sizeMax && d.shorten() {
		b = d.encode()
	}
	return string(Document) + text.EncodeToString(b)
}

func (d Doc) encode() []byte {
	// plain is how many addresses follow the seal, where earlier releases can read them. The others go inside it.
	addrs := d.Peer.Addrs[:min(len(d.Peer.Addrs), AddrsMax)]
	version, plain := byte(docVersionPlain), min(len(addrs), plainAddrsMax)
	switch {
	case d.Encrypted:
		version, plain = docVersionEncrypted, 0
	case d.Internet:
		version, plain = docVersionInternet, 0
	}

	b := append([]byte{version}, d.ID[:]...)
	if d.Secret == nil {
		b = append(b, 0)
	} else {
		b = append(append(b, 1), d.Secret[:]...)
	}

	// The seal begins with room for the checksum, which is filled in last because it covers the later bytes too.
	flags, network := appendNetwork(nil, d.Network, d.Private)
	seal := slices.Concat(make([]byte, crc32.Size), []byte{flags}, network)
	if d.Encrypted {
		seal = d.appendEncrypted(seal)
	}
	seal = appendAddrs(seal, addrs[plain:])

	b = long(long(b, []byte(d.Peer.ID)), long(sealTag(), seal))
	sumAt := len(b) - len(seal)
	for _, a := range addrs[:plain] {
		b = long(b, a.Bytes())
	}
	binary.BigEndian.PutUint32(b[sumAt:], sumAround(b, sumAt))
	return b
}

func sealTag() []byte { return binary.AppendUvarint(nil, ma.P_HTTP_PATH) }

// sumAround is the checksum of b without the four bytes at an offset.
func sumAround(b []byte, at int) uint32 {
	return crc32.Update(crc32.Checksum(b[:at], checksum), checksum, b[at+crc32.Size:])
}

// ParseDoc finds and reads the ticket of a document in a text, as Parse does. The error is ErrTicket, ErrDamaged,
// ErrNewer, ErrSeveral or ErrForFile.
func ParseDoc(s string) (Doc, error) {
	p := reduce(s)
	d, err := find(p, Document, decodeDoc)
	if isAbsent(err) && p.kind() == File {
		err = ErrForFile
	}
	if err != nil {
		return Doc{}, readError(err, Document)
	}
	return d, nil
}

func readError(err error, k Kind) error {
	if err == ErrTicket {
		return fmt.Errorf("read ticket: %w: it does not begin with %s", err, k)
	}
	return fmt.Errorf("read ticket: %w", err)
}

// decodeDoc is the decoder of a document's ticket. Doc.String describes the layout.
func decodeDoc(b []byte, last bool) (_ Doc, err error) {
	r := newReader(b)
	version := r.Byte()
	d := Doc{Internet: version == docVersionInternet}
	r.Copy(d.ID[:])
	if secrets := r.Byte(); secrets != 0 {
		r.Require(secrets == 1)
		d.Secret = new([32]byte)
		r.Copy(d.Secret[:])
	}
	d.Peer.ID, err = peer.IDFromBytes(r.Sized(sizeMax))
	r.Require(err == nil)

	seal, sealed := r.seal()
	if !sealed {
		// A ticket of an earlier release has no checksum, so only its form shows where it ends. A sealed ticket that is
		// cut before its seal looks like an old one without addresses, so that form counts only at the end of the text.
		r.Require(version == docVersionPlain && (last || r.Len() > 0))
		d.Peer.Addrs = r.plainAddrs(plainAddrsMax + 1)
		r.Require(len(d.Peer.Addrs) == 0 || d.Peer.Addrs[0][0].Code() != ma.P_SNI) // one bit from the seal's tag
		return d, r.Err()
	}

	// The checksum is tested first, so that a damaged version byte is not reported as a newer ticket.
	if binary.BigEndian.Uint32(seal) != sumAround(b, len(b)-r.Len()-len(seal)) {
		return Doc{}, ErrDamaged
	}
	if version < docVersionPlain || version > docVersionEncrypted {
		return Doc{}, ErrNewer
	}

	inner := newReader(seal[crc32.Size:])
	d.Network, d.Private = inner.network(inner.Byte())
	if version == docVersionEncrypted {
		d.readEncrypted(inner)
	}
	d.Peer.Addrs = append(r.plainAddrs(plainAddrsMax), inner.addrs()...)
	r.Require(inner.Err() == nil)
	return d, r.Err()
}

// seal reads the seal and returns its value. If the next field is no seal, it consumes nothing.
func (r *reader) seal() (value []byte, ok bool) {
	ahead := *r
	field, ok := bytes.CutPrefix(ahead.Sized(sizeMax), sealTag())
	inner := newReader(field)
	value = inner.Sized(sizeMax)
	if !ok || inner.Len() > 0 || len(value) <= crc32.Size {
		return nil, false
	}
	*r = ahead
	return value, true
}

// plainAddrs decodes the rest of the input as multiaddrs, each after its length. More than most are an error.
func (r *reader) plainAddrs(most int) (list []ma.Multiaddr) {
	for r.Len() > 0 {
		a, err := ma.NewMultiaddrBytes(r.Sized(sizeMax))
		r.Require(err == nil && len(list) < most)
		if r.Err() != nil {
			return nil
		}
		list = append(list, a)
	}
	return list
}

// Package ticket encodes and decodes tickets: one-line capabilities for a file, folder or document. A ticket holds
// its target, its issuer's network and addresses, and a secret. The package also selects those addresses and finds a
// ticket in pasted text.
//
// It opens no connections. A ticket grants access, so no error quotes one, and Hide redacts tickets from other text.
package ticket

import (
	"bytes"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/base/binread"
)

// Limits of a ticket, in bytes except for AddrsMax.
const (
	sizeMax        = 2 << 10
	NameSizeMax    = 255
	networkSizeMax = 32
	AddrsMax       = 12
)

// usualNetwork is the default network, whose name a ticket omits.
const usualNetwork = "p2pnode"

// Errors of tickets.
var (
	// ErrTicket means a text that is no ticket, or not a whole one.
	ErrTicket = errors.New("not a ticket")
	// ErrDamaged means a ticket of which a letter is wrong, or missing.
	ErrDamaged = errors.New("the ticket is damaged or incomplete")
	// ErrNewer means a ticket of a newer program.
	ErrNewer = errors.New("the ticket is from a newer version of p2pnode")
	// ErrSeveral means a text with different tickets of the kind that is wanted.
	ErrSeveral = errors.New("the text holds several different tickets")
	// ErrForDoc means the ticket of a document where that of a file is wanted.
	ErrForDoc = errors.New("the ticket is for a document, not for a file or folder")
	// ErrForFile means the ticket of a file where that of a document is wanted.
	ErrForFile = errors.New("the ticket is for a file or folder, not for a document")
	// ErrExpired means a ticket whose time is over.
	ErrExpired = errors.New("the ticket has expired")
	// ErrWithdrawn means a ticket that its issuer no longer accepts.
	ErrWithdrawn = errors.New("the ticket was withdrawn by its issuer")
	// ErrPaused means a ticket that its issuer has restored from a backup, and has not confirmed yet.
	ErrPaused = errors.New("the ticket is paused, since its issuer was restored from a backup")
)

// Secret is the random value that only the holders of a ticket know.
type Secret [16]byte

// Ticket has all that a receiver needs to fetch a file or folder.
type Ticket struct {
	Root    cid.Cid
	Name    string // of the file or folder; untrusted
	Size    uint64 // bytes
	Folder  bool
	Network string // the name of the holders' network
	Private bool   // that network requires a pre-shared key
	Secret  Secret
	Expires time.Time     // in whole seconds; zero means never
	Peer    peer.AddrInfo // the issuer

	// Proof means that holders serve the content only to peers that prove the secret. Such a ticket is of
	// version 2, which programs that cannot prove it refuse. Without it the content is served by CID.
	Proof bool
	// Internet means that the holders meet through the public IPFS network. It implies Proof. Such a ticket is of
	// version 3, which programs that cannot meet there refuse.
	Internet bool
	// Live means that Root is the CID of a key, which signs the root of each version. It implies Proof. Such a ticket
	// is of version 4, which programs that cannot follow it refuse.
	Live bool
}

// Key returns the CID under which the ticket's holders find each other. It reveals nothing to a peer without the
// ticket.
func (s Secret) Key() cid.Cid {
	named, err := multihash.Sum(append([]byte("p2pnode ticket holders\x00"), s[:]...), multihash.SHA2_256, -1)
	if err != nil {
		panic(err) // SHA-256 is always there
	}
	return cid.NewCidV1(cid.Raw, named)
}

// ID names a ticket in lists and logs. It does not reveal the secret.
func (s Secret) ID() string {
	hash := sha256.Sum256(append([]byte("p2pnode ticket id\x00"), s[:]...))
	return hex.EncodeToString(hash[:8])
}

// IsID reports whether a text has the form of an ID.
func IsID(text string) bool {
	b, err := hex.DecodeString(text)
	return err == nil && len(b) == 8
}

// Expired reports whether the ticket's time is over.
func (t Ticket) Expired(now time.Time) bool { return !t.Expires.IsZero() && !now.Before(t.Expires) }

// The versions, which have the same fields.
const (
	versionPlain    = 1
	versionProof    = 2
	versionInternet = 3
	versionLive     = 4
)

// The flags.
const (
	folder  = 1 << iota
	expires // a time follows
	private
	named        // a network follows
	leaf         // the root is a block of bytes, and no node of a DAG
	anyRoot      // the root is a whole CID: not version 1 with SHA-256
	anyPeer      // the peer has a whole ID: not an Ed25519 key
	liveInternet // a live ticket is an internet ticket too
)

var (
	text     = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)
	checksum = crc32.MakeTable(crc32.Castagnoli)
	ed25519  = []byte{0x00, 0x24, 0x08, 0x01, 0x12, 0x20} // begins the ID of a peer with such a key
)

// String returns the ticket as text: "p2pget", and these bytes in base32:
//
//	version | flags | root's digest (32) | secret (16) | size | name | expiry | network | peer's key (32) |
//	addresses | CRC-32 (4)
//
// The expiry is in Unix seconds. It and the network are present only with their flags. Numbers are unsigned varints. A
// length precedes the name and the network, and also the whole CID or peer ID that anyRoot or anyPeer announces.
// addrs.go describes the addresses. The CRC-32 (Castagnoli, big-endian) covers all earlier bytes.
func (t Ticket) String() string {
	// The flags precede the fields but depend on them, so the fields are collected in rest first. set returns its
	// condition, so that a flag and its field are decided together.
	flags, rest := byte(0), []byte(nil)
	set := func(flag byte, is bool) bool {
		if is {
			flags |= flag
		}
		return is
	}
	set(folder, t.Folder)

	// The usual root is written as its digest alone.
	p := t.Root.Prefix()
	usualHash := p.Version == 1 && p.MhType == multihash.SHA2_256 && p.MhLength == 32
	usualCodec := p.Codec == cid.Raw || p.Codec == cid.DagProtobuf
	if set(anyRoot, !usualHash || !usualCodec) {
		rest = long(rest, t.Root.Bytes())
	} else {
		set(leaf, p.Codec == cid.Raw)
		rest = append(rest, t.Root.Hash()[2:]...)
	}

	rest = append(rest, t.Secret[:]...)
	rest = binary.AppendUvarint(rest, t.Size)
	rest = long(rest, []byte(t.Name))
	if set(expires, !t.Expires.IsZero()) {
		rest = binary.AppendUvarint(rest, uint64(t.Expires.Unix()))
	}
	networkFlags, rest := appendNetwork(rest, t.Network, t.Private)
	flags |= networkFlags

	// The usual peer ID is written as its Ed25519 key alone.
	if key, ok := bytes.CutPrefix([]byte(t.Peer.ID), ed25519); set(anyPeer, !ok || len(key) != 32) {
		rest = long(rest, []byte(t.Peer.ID))
	} else {
		rest = append(rest, key...)
	}

	// The lowest version that has the ticket's features lets the most releases read it.
	version := byte(versionPlain)
	if t.Live {
		version = versionLive
		set(liveInternet, t.Internet)
	} else if t.Internet {
		version = versionInternet
	} else if t.Proof {
		version = versionProof
	}

	b := appendAddrs(append([]byte{version, flags}, rest...), t.Peer.Addrs)
	return string(File) + text.EncodeToString(binary.BigEndian.AppendUint32(b, crc32.Checksum(b, checksum)))
}

// long appends a value after its length.
func long(b, value []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(value))), value...)
}

// appendNetwork appends the name of a network, unless it is the usual one, and returns the flags that go with it.
func appendNetwork(b []byte, name string, hasKey bool) (flags byte, _ []byte) {
	if hasKey {
		flags = private
	}
	if name == usualNetwork {
		return flags, b
	}
	return flags | named, long(b, []byte(name))
}

// reader reads the fields of a ticket. Its only error is ErrDamaged.
type reader struct{ binread.Reader }

func newReader(b []byte) *reader { return &reader{binread.New(b, ErrDamaged)} }

// network is the inverse of appendNetwork.
func (r *reader) network(flags byte) (name string, hasKey bool) {
	name = usualNetwork
	if flags&named != 0 {
		name = string(r.Sized(networkSizeMax))
	}
	return name, flags&private != 0
}

// Parse finds and reads the ticket of a file or folder in a text: in capitals as from a QR code, wrapped, quoted,
// or amid other words. The error is ErrTicket, ErrDamaged, ErrNewer, ErrSeveral or ErrForDoc.
func Parse(s string) (Ticket, error) {
	p := reduce(s)
	t, err := find(p, File, decodeFile)
	if isAbsent(err) && p.kind() == Document {
		err = ErrForDoc
	}
	if err != nil {
		return Ticket{}, readError(err, File)
	}
	return t, nil
}

// decodeFile is the decoder of a file's ticket. Ticket.String describes the layout.
func decodeFile(b []byte, _ bool) (t Ticket, err error) {
	// The checksum is tested first, so that a damaged version byte is not reported as a newer ticket.
	if len(b) < 2+crc32.Size {
		return t, ErrDamaged
	}
	b, sum := b[:len(b)-crc32.Size], binary.BigEndian.Uint32(b[len(b)-crc32.Size:])
	if crc32.Checksum(b, checksum) != sum {
		return t, ErrDamaged
	}
	if b[0] < versionPlain || b[0] > versionLive {
		return t, ErrNewer
	}

	// The reader's first error sticks, so it is checked only at the end.
	flags, r := b[1], newReader(b[2:])
	t.Proof = b[0] >= versionProof
	t.Live = b[0] == versionLive
	t.Internet = b[0] == versionInternet || (t.Live && flags&liveInternet != 0)
	t.Folder = flags&folder != 0

	// The root is a whole CID, or the digest of a CIDv1 with SHA-256.
	if flags&anyRoot != 0 {
		root, err := cid.Cast(r.Sized(sizeMax))
		r.Require(err == nil)
		t.Root = root
	} else {
		codec := uint64(cid.DagProtobuf)
		if flags&leaf != 0 {
			codec = cid.Raw
		}
		hash, err := multihash.Encode(r.Bytes(32), multihash.SHA2_256)
		r.Require(err == nil)
		t.Root = cid.NewCidV1(codec, hash)
	}
	if t.Live {
		r.Require(t.Root.Defined() && t.Root.Type() == cid.Libp2pKey)
	}

	r.Copy(t.Secret[:])
	t.Size = r.Uvarint()
	t.Name = string(r.Sized(NameSizeMax))
	if flags&expires != 0 {
		seconds := r.Uvarint()
		r.Require(seconds < 1<<40)
		t.Expires = time.Unix(int64(seconds), 0)
	}
	t.Network, t.Private = r.network(flags)

	// The issuer is a whole peer ID or an Ed25519 key. Its addresses fill the rest.
	var id []byte
	if flags&anyPeer != 0 {
		id = r.Sized(sizeMax)
	} else {
		id = slices.Concat(ed25519, r.Bytes(32))
	}
	t.Peer.ID, err = peer.IDFromBytes(id)
	r.Require(err == nil)
	t.Peer.Addrs = r.addrs()
	return t, r.Err()
}

package service

import (
	"crypto/sha256"
	"fmt"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multihash"
)

// Protocol carries all connections. The dialler sends a request, and the listener an answer:
//
//	request = kind (1 byte) | key (32 bytes)
//	answer  = 1 byte
//
// If a request to connect is accepted, the rest of the stream belongs to the two programs.
const Protocol protocol.ID = "/p2pnode/service/1"

// The kinds of requests.
const (
	kindConnect byte = 1
	kindProbe   byte = 2 // asks whether the peer advertises the key
)

type answer byte

const (
	accepted answer = iota
	refused
	busy
)

func (a answer) err() error {
	switch a {
	case accepted:
		return nil
	case busy:
		return ErrBusy
	default:
		return ErrRefused
	}
}

// A key stands for a name on the wire and in the DHT.
type key [sha256.Size]byte

// keyOf returns the key of a name in a group, which may be nil.
func keyOf(g Group, name string) key {
	id := ""
	if g != nil {
		id = g.ID()
	}
	return sha256.Sum256(fmt.Appendf(nil, "p2pnode/service/1\x00%s\x00%s", id, name))
}

// cid returns the key of the provider records.
func (k key) cid() cid.Cid {
	return cid.NewCidV1(cid.Raw, append(multihash.Multihash{multihash.SHA2_256, sha256.Size}, k[:]...))
}

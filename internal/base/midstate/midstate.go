// Package midstate suspends and resumes SHA-256, so that the end of a block can be checked without its beginning.
//
// A state and the bytes after it lead to one digest. Finding another such pair is a free-start collision, of which none
// is known for SHA-256. The digest also covers the length, and with it the state's offset.
package midstate

import (
	"crypto/sha256"
	"encoding"
	"encoding/binary"
	"hash"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"
)

// magic begins a marshalled SHA-256, which goes on with the state, a buffer of one chunk, and the length. Package hash
// promises that later versions of Go read this format.
const magic = "sha\x03"

// State is the chaining value of SHA-256 between two chunks of 64 bytes. The digest is the last of them.
type State = [sha256.Size]byte

// Of returns the state of a SHA-256 that has taken whole chunks.
func Of(h hash.Hash) State {
	marshalled, _ := h.(encoding.BinaryMarshaler).MarshalBinary() // it never fails
	return State(marshalled[len(magic):])
}

// Resume returns a SHA-256 that has a state after offset bytes of whole chunks. At offset 0 it ignores the state, since
// only one is valid there.
func Resume(state State, offset int) hash.Hash {
	h := sha256.New()
	if offset == 0 {
		return h
	}

	marshalled := slices.Concat([]byte(magic), state[:], make([]byte, sha256.BlockSize))
	marshalled = binary.BigEndian.AppendUint64(marshalled, uint64(offset))
	if err := h.(encoding.BinaryUnmarshaler).UnmarshalBinary(marshalled); err != nil {
		panic(err) // it checks only the magic and the length
	}
	return h
}

// Digest returns the digest in a CID. ok is false unless that is a whole SHA-256.
func Digest(c cid.Cid) (_ State, ok bool) {
	prefix := c.Prefix()
	if prefix.MhType != multihash.SHA2_256 || prefix.MhLength != sha256.Size {
		return State{}, false
	}
	key := c.KeyString()
	return State([]byte(key[len(key)-sha256.Size:])), true
}

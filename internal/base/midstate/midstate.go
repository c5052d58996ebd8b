// Package midstate suspends and resumes SHA-256, so that the end of a block can be checked without its beginning.
//
// A state and the bytes after it lead to one digest. Finding another such pair is a free-start collision, of which none
// is known for SHA-256. The digest also covers the length, and with it the state's offset.
package midstate

import (
	"crypto/sha256"
	"encoding"
	"encoding/binary"
	"io"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"
)

// magic begins a marshalled SHA-256, which goes on with the state, a buffer of one chunk, and the length. Package hash
// promises that later versions of Go read this format.
const magic = "sha\x03"

// State is the chaining value of SHA-256 between two chunks of 64 bytes. The digest is the last of them.
type State = [sha256.Size]byte

// initial is the State before the first chunk.
const initial = "\x6a\x09\xe6\x67\xbb\x67\xae\x85\x3c\x6e\xf3\x72\xa5\x4f\xf5\x3a\x51\x0e\x52\x7f\x9b\x05\x68\x8c\x1f\x83\xd9\xab\x5b\xe0\xcd\x19"

// Hash is a SHA-256 from Resume.
type Hash interface {
	io.Writer
	Sum(b []byte) []byte
}

// Of returns the state of a Hash that has taken whole chunks.
func Of(h Hash) State {
	if p, ok := h.(*portable); ok {
		return p.state
	}
	marshalled, _ := h.(encoding.BinaryMarshaler).MarshalBinary() // resume has tried it
	return State(marshalled[len(magic):])
}

// Resume returns a SHA-256 that has a state after offset bytes of whole chunks. At offset 0 it ignores the state, since
// only one is valid there.
func Resume(state State, offset int) Hash { return resume(sha256.New(), state, offset) }

// resume uses the build's own SHA-256 if that reads and writes the known format. One that calls the system's library,
// as in Microsoft's Go, may do neither.
func resume(own Hash, state State, offset int) Hash {
	if offset == 0 {
		state = State([]byte(initial))
	}
	marshalled := slices.Concat([]byte(magic), state[:], make([]byte, sha256.BlockSize))
	marshalled = binary.BigEndian.AppendUint64(marshalled, uint64(offset))

	reader, reads := own.(encoding.BinaryUnmarshaler)
	writer, writes := own.(encoding.BinaryMarshaler)
	if reads && writes && reader.UnmarshalBinary(marshalled) == nil {
		if written, _ := writer.MarshalBinary(); slices.Equal(written, marshalled) {
			return own
		}
	}
	return &portable{state: state, length: offset}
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

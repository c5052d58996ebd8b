package statedb

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"
)

// A Digest hashes a sequence of entries.
type Digest struct{ hash hash.Hash }

// NewDigest returns the digest of no entries.
func NewDigest() Digest { return Digest{sha256.New()} }

// Add is a Visitor.
func (d Digest) Add(key, value []byte) bool {
	var sizes [8]byte
	binary.BigEndian.PutUint32(sizes[:], uint32(len(key)))
	binary.BigEndian.PutUint32(sizes[4:], uint32(len(value)))
	d.hash.Write(sizes[:])
	d.hash.Write(key)
	d.hash.Write(value)
	return true
}

// Sum returns the hash of the entries so far.
func (d Digest) Sum() []byte { return d.hash.Sum(nil) }

package block

import (
	"crypto/sha256"
	"crypto/sha512"
	"fmt"

	"github.com/multiformats/go-multihash"
	mhcore "github.com/multiformats/go-multihash/core"
	"golang.org/x/crypto/blake2b"
	"lukechampine.com/blake3"
)

// Multicodecs of BLAKE2 with digests of 32 bytes.
const (
	blake2b256 = multihash.BLAKE2B_MIN + 31
	blake2s256 = multihash.BLAKE2S_MIN + 31
)

// digestSizeMin is the least digest in bytes that may name a block.
const digestSizeMin = 20

// digestSize returns the length in bytes of the digests of a hash function, or 0 if it
// may not name a block. Those may that other software of this network takes, the ones
// with known collisions not, except SHA-1: it names whatever comes from git. A truncated
// digest would be easier to collide with, so only full ones pass.
func digestSize(code uint64) int {
	switch code {
	case multihash.SHA2_256, mhcore.SHA2_512_256, multihash.DBL_SHA2_256, multihash.SHA3_256,
		multihash.KECCAK_256, multihash.SHAKE_128, multihash.BLAKE3, blake2s256:
		return 32
	case multihash.SHA2_512, multihash.SHA3_512, multihash.KECCAK_512, multihash.SHAKE_256:
		return 64
	case mhcore.SHA2_384, multihash.SHA3_384:
		return 48
	case mhcore.SHA2_224, mhcore.SHA2_512_224, multihash.SHA3_224:
		return 28
	case multihash.SHA1:
		return 20
	}
	if code >= multihash.BLAKE2B_MIN && code <= multihash.BLAKE2B_MAX {
		if size := int(code-multihash.BLAKE2B_MIN) + 1; size >= digestSizeMin {
			return size
		}
	}
	return 0
}

func allowed(code uint64, size int) error {
	if code == multihash.IDENTITY {
		if size > IdentitySizeMax {
			return fmt.Errorf("identity of %d bytes (limit %d): %w", size, IdentitySizeMax, ErrHashFunction)
		}
		return nil
	}
	if want := digestSize(code); want == 0 || size != want {
		return fmt.Errorf("multihash 0x%x with %d bytes: %w", code, size, ErrHashFunction)
	}
	return nil
}

// sum hashes data; size is the digest length that is expected, -1 for whatever
// the function gives.
func sum(code uint64, size int, data []byte) ([]byte, error) {
	if size < 0 {
		size = digestSize(code)
		if code == multihash.IDENTITY {
			size = len(data)
		}
	}
	if err := allowed(code, size); err != nil {
		return nil, err
	}

	switch code { // without an allocation for the state, where that is easy
	case multihash.IDENTITY:
		return data, nil
	case multihash.SHA2_256:
		d := sha256.Sum256(data)
		return d[:], nil
	case multihash.SHA2_512:
		d := sha512.Sum512(data)
		return d[:], nil
	case multihash.BLAKE3:
		d := blake3.Sum256(data)
		return d[:], nil
	case blake2b256:
		d := blake2b.Sum256(data)
		return d[:], nil
	}

	h, err := multihash.GetHasher(code)
	if err != nil {
		return nil, err
	}
	h.Write(data)
	return h.Sum(nil), nil
}

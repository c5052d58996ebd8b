// Package seal is the cryptography of private documents: it encrypts edits under an epoch's key, and wraps that key for
// each reader. It uses only primitives of Go's standard library. Read seal.go first, for the keys; edits.go encrypts
// edits and bases.
//
// Invariant: no key encrypts twice with one nonce, and neither depends on a counter, which a restored backup would repeat.
package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/hpke"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// The purposes separate the uses of one key.
const (
	epochPurpose = "p2pnode/crdt/epoch/2\x00"
	claimPurpose = "p2pnode/crdt/claim/2\x00"
	editPurpose  = "p2pnode/crdt/edit/2\x00"
	wrapPurpose  = "p2pnode/crdt/wrap/2\x00"
)

// Key is the secret of an epoch.
type Key [32]byte

// NewKey returns a random key.
func NewKey() (k Key) {
	rand.Read(k[:]) // it never fails
	return k
}

// Epoch returns the public name of the key. It commits to the key, so all readers of an edit decrypt it alike.
func (k Key) Epoch() commit.Digest {
	return sha256.Sum256(append([]byte(epochPurpose), k[:]...))
}

// Claim returns the proof that an author has the key. An epoch's name is public, so a removed member can declare it
// again on a version before the removal. Without the proof, members that have only that version would wrap the key for
// the removed one.
func (k Key) Claim(doc commit.ID, author commit.Author) commit.Digest {
	claim, err := hkdf.Key(sha256.New, k[:], nil, claimPurpose+string(doc[:])+string(author[:]), len(commit.Digest{}))
	if err != nil {
		panic(err) // the length is valid
	}
	return commit.Digest(claim)
}

// cipherFor returns AES-256-GCM under a key that is derived from k.
func (k Key) cipherFor(purpose string, doc commit.ID, salt []byte) cipher.AEAD {
	key, err := hkdf.Key(sha256.New, k[:], salt, purpose+string(doc[:]), len(k))
	if err != nil {
		panic(err) // the length is valid
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		panic(err) // the same
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		panic(err) // AES has the right block size
	}
	return gcm
}

// nonceSize is that of GCM.
const nonceSize = 12

// Wrap encrypts the key to a device, with HPKE (RFC 9180): X25519, HKDF-SHA256 and AES-256-GCM.
func (k Key) Wrap(doc commit.ID, to commit.Card) (commit.Wrap, error) {
	w := commit.Wrap{Epoch: k.Epoch(), To: to.Device}
	public, err := hpke.DHKEM(ecdh.X25519()).NewPublicKey(to.WrapKey[:])
	var box []byte
	if err == nil {
		box, err = hpke.Seal(public, hpke.HKDFSHA256(), hpke.AES256GCM(), info(doc, w), k[:])
	}
	if err != nil {
		return w, fmt.Errorf("wrap key for %s: %w", to.Device, err)
	}
	w.Box = [commit.WrapSize]byte(box)
	return w, nil
}

// Unwrap decrypts a wrap. ok is false unless it holds the key of its epoch.
func Unwrap(doc commit.ID, w commit.Wrap, with *ecdh.PrivateKey) (k Key, ok bool) {
	private, err := hpke.NewDHKEMPrivateKey(with)
	if err != nil {
		return k, false
	}
	plain, err := hpke.Open(private, hpke.HKDFSHA256(), hpke.AES256GCM(), info(doc, w), w.Box[:])
	if err != nil {
		return k, false
	}
	k = Key(plain)
	return k, k.Epoch() == w.Epoch
}

func info(doc commit.ID, w commit.Wrap) []byte {
	return slices.Concat([]byte(wrapPurpose), doc[:], w.Epoch[:], w.To[:])
}

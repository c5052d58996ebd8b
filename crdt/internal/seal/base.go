package seal

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

const (
	basePurpose     = "p2pnode/crdt/base/2\x00"
	baseSaltPurpose = "p2pnode/crdt/base-salt/2\x00"
)

// SealBase encrypts the content of a base, and returns a salt followed by the ciphertext. The salt is a MAC of header
// and content, so all replicas compute the same bytes, and only equal input repeats a key.
func (k Key) SealBase(doc commit.ID, header, content []byte) []byte {
	key, err := hkdf.Key(sha256.New, k[:], nil, baseSaltPurpose+string(doc[:]), len(k))
	if err != nil {
		panic(err) // the length is valid
	}
	mac, digest := hmac.New(sha256.New, key), sha256.Sum256(header)
	mac.Write(digest[:])
	mac.Write(content)
	salt := mac.Sum(nil)
	return k.cipherFor(basePurpose, doc, salt).Seal(salt, make([]byte, nonceSize), content, header)
}

// OpenBase decrypts the result of SealBase.
func (k Key) OpenBase(doc commit.ID, header, sealed []byte) (content []byte, ok bool) {
	if len(sealed) < sha256.Size {
		return nil, false
	}
	content, err := k.cipherFor(basePurpose, doc, sealed[:sha256.Size]).Open(nil, make([]byte, nonceSize), sealed[sha256.Size:], header)
	return content, err == nil
}

package wire

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// sealedVersion begins a sealed announcement.
//
//	sealed  version 2 (a byte), nonce (12 random bytes), an announcement of version 1 in AES-256-GCM, tag (16)
//	key     HKDF-SHA256 of the document's ID, without salt; the info is sealLabel and the publisher's peer ID
//
// Each publisher has its own key, so a peer cannot republish an announcement under its own name, and
// the limit of 2^32 random nonces holds for each publisher.
const (
	sealedVersion = 2
	sealLabel     = "p2pnode/crdt/announcement/2\x00"
)

// Seal returns the announcement as the peer from publishes it: readable only with the document's ID.
// It must be within the limits.
func (a *Announcement) Seal(doc commit.ID, from peer.ID) ([]byte, error) {
	aead, err := sealer(doc, from)
	if err != nil {
		return nil, fmt.Errorf("seal announcement: %w", err)
	}
	return aead.Seal([]byte{sealedVersion}, nil, a.Append(nil), nil), nil
}

// OpenAnnouncement reads an announcement that the peer from has published. One that was sealed for another document or
// publisher is ErrMalformed, and one of another version ErrVersion.
func OpenAnnouncement(data []byte, doc commit.ID, from peer.ID) (Announcement, error) {
	if len(data) == 0 {
		return Announcement{}, fmt.Errorf("open announcement: it is empty: %w", ErrMalformed)
	}
	if data[0] != sealedVersion {
		return Announcement{}, fmt.Errorf("open announcement of version %d: %w", data[0], ErrVersion)
	}

	aead, err := sealer(doc, from)
	if err != nil {
		return Announcement{}, fmt.Errorf("open announcement: %w", err)
	}
	plain, err := aead.Open(nil, nil, data[1:], nil)
	if err != nil {
		return Announcement{}, fmt.Errorf("open announcement: %w: %w", err, ErrMalformed)
	}
	return DecodeAnnouncement(plain)
}

func sealer(doc commit.ID, from peer.ID) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, doc[:], nil, sealLabel+string(from), 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

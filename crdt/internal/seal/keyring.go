package seal

import (
	"crypto/ecdh"
	"crypto/ed25519"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Keyring holds the epoch keys that were wrapped for this device. Keys of void epochs stay, since valid edits may build
// on the edits under them.
type Keyring struct {
	signing   ed25519.PrivateKey // nil until Unlock
	wrapKey   *ecdh.PrivateKey   // derived when it is first needed
	epochs    map[commit.Digest]Key
	edits     Edits
	recent    commit.Digest // an epoch in epochs, or zero: most edits have that of the one before
	recentKey Key

	// A wrap is decrypted when its key is first needed, so that loading a document costs no X25519.
	doc   commit.ID
	wraps map[commit.Digest][]commit.Wrap
}

// NewKeyring returns a keyring without keys.
func NewKeyring() *Keyring {
	return &Keyring{epochs: make(map[commit.Digest]Key), wraps: make(map[commit.Digest][]commit.Wrap)}
}

// Clone returns a keyring that learns independently.
func (k *Keyring) Clone() *Keyring {
	c := &Keyring{signing: k.signing, wrapKey: k.wrapKey, epochs: maps.Clone(k.epochs), doc: k.doc, wraps: make(map[commit.Digest][]commit.Wrap)}
	for epoch, wraps := range k.wraps {
		c.wraps[epoch] = slices.Clone(wraps)
	}
	return c
}

// Unlock gives the keyring the device's key, and reports whether it lacked that. Wraps count only from then on.
func (k *Keyring) Unlock(key ed25519.PrivateKey) (first bool) {
	first = k.signing == nil
	k.signing = key
	return first
}

// IsUnlocked reports whether the keyring has the device's key.
func (k *Keyring) IsUnlocked() bool { return k.signing != nil }

// Key returns the key of an epoch, if a wrap for this device holds it. It drops garbage.
func (k *Keyring) Key(epoch commit.Digest) (Key, bool) {
	if epoch == k.recent {
		return k.recentKey, epoch != commit.Digest{}
	}
	if key, ok := k.epochs[epoch]; ok {
		k.recent, k.recentKey = epoch, key
		return key, true
	}
	for _, w := range k.wraps[epoch] {
		if k.wrapKey == nil {
			k.wrapKey = commit.WrapKeyOf(k.signing)
		}
		if key, ok := Unwrap(k.doc, w, k.wrapKey); ok {
			k.epochs[epoch] = key
			break
		}
	}
	delete(k.wraps, epoch)
	key, ok := k.epochs[epoch]
	return key, ok
}

// Has reports whether Key finds the key of an epoch.
func (k *Keyring) Has(epoch commit.Digest) bool {
	_, ok := k.Key(epoch)
	return ok
}

// HasUnwrapped reports whether the key of an epoch is decrypted already.
func (k *Keyring) HasUnwrapped(epoch commit.Digest) bool {
	_, ok := k.epochs[epoch]
	return ok
}

// Forget drops the key and the wraps of an epoch, and reports whether it had the key.
func (k *Keyring) Forget(epoch commit.Digest) bool {
	_, had := k.epochs[epoch]
	delete(k.epochs, epoch)
	delete(k.wraps, epoch)
	k.recent, k.recentKey = commit.Digest{}, Key{}
	return had
}

// Learn takes the wraps for this device.
func (k *Keyring) Learn(doc commit.ID, wraps []commit.Wrap) {
	if k.signing == nil || len(wraps) == 0 {
		return
	}
	k.doc = doc
	me := commit.AuthorOf(k.signing)
	for _, w := range wraps {
		if _, known := k.epochs[w.Epoch]; w.To == me && !known {
			k.wraps[w.Epoch] = append(k.wraps[w.Epoch], w)
		}
	}
}

// Seal encrypts operations into the envelope of c, under an epoch that Key has found.
func (k *Keyring) Seal(doc commit.ID, c *commit.Commit, ops []byte) {
	k.edits.Seal(k.epochs[c.Envelope.Epoch], doc, c, ops)
}

// Open returns the operations of a commit with an envelope. They alias buf, if it has room for them. It never fails: all
// replicas must accept the same commits, with or without the key, so garbage counts as an empty edit.
func (k *Keyring) Open(buf []byte, doc commit.ID, c *commit.Commit) *commit.Ops {
	if key, ok := k.Key(c.Envelope.Epoch); ok {
		if data, ok := k.edits.Open(buf[:0], key, doc, c); ok {
			if ops, err := commit.ParseEdit(c, data); err == nil {
				return ops
			}
		}
	}
	return new(commit.Ops)
}

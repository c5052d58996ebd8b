package node

import (
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/fsio/keyfile"
	"github.com/p2pnode/p2pnode/node/internal/routing/namesys"
)

// SelfKey is the label of the node's identity. It can publish, but cannot be replaced, renamed, removed or exported.
const SelfKey = namesys.Self

// KeySizeMax is the most bytes that ImportKey accepts.
const KeySizeMax = keyfile.SizeMax

// Errors of keys.
var (
	// ErrNoKey means that no key has the label.
	ErrNoKey = namesys.ErrNoKey
	// ErrKeyExists means that another key has the label.
	ErrKeyExists = namesys.ErrKeyExists
)

// Key describes a private key that can publish an IPNS name.
type Key struct {
	Label  string        `json:"key"`      // chosen by the user, and known only to this node
	Name   string        `json:"name"`     // the IPNS name: ID in base 36, k51…
	ID     peer.ID       `json:"id"`       // the hash of the public key
	Type   string        `json:"key_type"` // "ed25519", "rsa", "secp256k1" or "ecdsa"; "" if the stored key is damaged
	Public crypto.PubKey `json:"-"`        // nil if the stored key is damaged
}

// KeyOptions configure GenerateKey. The zero value makes an Ed25519 key.
type KeyOptions struct {
	Type string // "ed25519", "rsa" or "secp256k1"
	Bits int    // of an RSA key, from 2048 (the default) to 8192
}

// ExportOptions configure ExportKey. The zero value gives libp2p's protobuf encoding, as Kubo does.
type ExportOptions struct {
	PEM bool // unencrypted PKCS #8 in PEM, as OpenSSL reads it
}

// changeKey is admitCall for a call that writes a key.
func (n *Node) changeKey(ctx context.Context, verb, label string, f func(context.Context) (namesys.Key, error)) (Key, error) {
	return admitCall(ctx, n, fmt.Sprintf("%s key %.80q", verb, label), func(ctx context.Context) (Key, error) {
		if n.readOnly {
			return Key{}, ErrReadOnly
		}
		k, err := f(ctx)
		return Key(k), err
	})
}

// Keys lists SelfKey, then the other keys by label.
func (n *Node) Keys(ctx context.Context) ([]Key, error) {
	return admitCall(ctx, n, "list keys", func(ctx context.Context) (keys []Key, _ error) {
		all, err := n.names.Keys(ctx)
		for _, k := range all {
			keys = append(keys, Key(k))
		}
		return keys, err
	})
}

// GenerateKey makes a key. It is durable on return, and part of every later backup.
func (n *Node) GenerateKey(ctx context.Context, label string, o KeyOptions) (Key, error) {
	return n.changeKey(ctx, "generate", label, func(ctx context.Context) (namesys.Key, error) {
		key, err := namesys.NewKey(o.Type, o.Bits)
		if err != nil {
			return namesys.Key{}, err
		}
		return n.names.Add(ctx, label, key)
	})
}

// ImportKey stores a private key durably. It reads both encodings of ExportKey, and thus Kubo's. Importing a key again
// under its label changes nothing.
func (n *Node) ImportKey(ctx context.Context, label string, encoded []byte) (Key, error) {
	return n.changeKey(ctx, "import", label, func(ctx context.Context) (namesys.Key, error) {
		key, err := namesys.ParseKey(encoded)
		if err != nil {
			return namesys.Key{}, err
		}
		return n.names.Add(ctx, label, key)
	})
}

// ExportKey returns a private key, unencrypted.
func (n *Node) ExportKey(ctx context.Context, label string, o ExportOptions) ([]byte, error) {
	return admitCall(ctx, n, fmt.Sprintf("export key %.80q", label), func(ctx context.Context) ([]byte, error) {
		return n.names.Export(ctx, label, o.PEM)
	})
}

// RenameKey gives a key another label; its IPNS name stays. With replace, a key that has the new label is removed.
func (n *Node) RenameKey(ctx context.Context, label, to string, replace bool) (Key, error) {
	return n.changeKey(ctx, "rename", label, func(ctx context.Context) (namesys.Key, error) {
		return n.names.Rename(ctx, label, to, replace)
	})
}

// RemoveKey erases a key. Its name is no longer renewed, and stops resolving when its last record expires.
func (n *Node) RemoveKey(ctx context.Context, label string) (Key, error) {
	return n.changeKey(ctx, "remove", label, func(ctx context.Context) (namesys.Key, error) { return n.names.Remove(ctx, label) })
}

// SignMessage signs a message with the key that has a label or an IPNS name, as Kubo's key sign does. A prefix keeps
// the signature from being valid for anything but VerifyMessage.
func (n adapterAPI) SignMessage(ctx context.Context, label string, message []byte) (key Key, signature []byte, err error) {
	signature, err = admitCall(ctx, n.Node, fmt.Sprintf("sign with key %.80q", label), func(ctx context.Context) ([]byte, error) {
		k, signature, err := n.names.Sign(ctx, label, message)
		key = Key(k)
		return signature, err
	})
	return key, signature, err
}

// VerifyMessage reports whether a signature is from SignMessage with that key.
func (adapterAPI) VerifyMessage(key crypto.PubKey, message, signature []byte) bool {
	return key != nil && namesys.Verify(key, message, signature)
}

package namesys

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"fmt"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/p2pnode/p2pnode/internal/fsio/keyfile"
)

// libp2p accepts RSA keys of these sizes in bits.
const rsaBitsMin, rsaBitsMax = 2048, 8192

func invalid(format string, args ...any) error { return invalidError{fmt.Errorf(format, args...)} }

// NewKey makes a key of the type "ed25519" (also ""), "rsa" or "secp256k1". Only RSA has a choice of bits; 0 means 2048.
func NewKey(kind string, bits int) (key crypto.PrivKey, err error) {
	switch {
	case kind == "rsa" && bits != 0 && (bits < rsaBitsMin || bits > rsaBitsMax):
		return nil, invalid("an RSA key has %d to %d bits, not %d", rsaBitsMin, rsaBitsMax, bits)
	case kind == "rsa":
		key, _, err = crypto.GenerateKeyPair(crypto.RSA, max(bits, rsaBitsMin))
	case kind != "" && kind != "ed25519" && kind != "secp256k1":
		return nil, invalid("unknown key type %q: use ed25519, rsa or secp256k1", kind)
	case bits != 0 && bits != 256:
		return nil, invalid("only an RSA key can have %d bits", bits)
	case kind == "secp256k1":
		key, _, err = crypto.GenerateKeyPair(crypto.Secp256k1, 0)
	default:
		key, _, err = crypto.GenerateKeyPair(crypto.Ed25519, 0)
	}
	return key, err
}

func toPEM(key crypto.PrivKey) ([]byte, error) {
	if key.Type() == crypto.Secp256k1 {
		return nil, invalid("a secp256k1 key can be exported only in the protobuf encoding")
	}
	standard, err := crypto.PrivKeyToStdKey(key)
	if err != nil {
		return nil, err
	}
	if key, ok := standard.(*ed25519.PrivateKey); ok {
		standard = *key
	}
	der, err := x509.MarshalPKCS8PrivateKey(standard)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: keyfile.PEMType, Bytes: der}), nil
}

// ParseKey is [keyfile.Parse], with errors that match ErrInvalid.
func ParseKey(data []byte) (crypto.PrivKey, error) {
	key, err := keyfile.Parse(data)
	if err != nil {
		return nil, invalidError{err}
	}
	return key, nil
}

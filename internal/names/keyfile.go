package names

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/crypto"
)

// KeySizeMax is more than any encoded private key has, in bytes.
const KeySizeMax = 16 << 10

// libp2p accepts RSA keys of these sizes in bits.
const rsaBitsMin, rsaBitsMax = 2048, 8192

const pemType = "PRIVATE KEY"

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

// ParseKey reads a private key in libp2p's protobuf encoding, or as unencrypted PKCS #8 in PEM. Its errors never
// quote the data.
func ParseKey(data []byte) (crypto.PrivKey, error) {
	if len(data) > KeySizeMax {
		return nil, invalid("not a private key: it has more than %d bytes", KeySizeMax)
	}
	if block, _ := pem.Decode(bytes.TrimPrefix(data, []byte("\ufeff"))); block != nil {
		var err error
		if data, err = fromPEM(block); err != nil {
			return nil, invalid("read PEM key: %w", err)
		}
	}
	key, err := crypto.UnmarshalPrivateKey(bytes.Clone(data))
	if errors.Is(err, crypto.ErrRsaKeyTooSmall) || errors.Is(err, crypto.ErrRsaKeyTooBig) {
		return nil, invalidError{err}
	}
	if err != nil {
		return nil, invalid("not a private key in libp2p's protobuf encoding or in PEM (PKCS #8)")
	}
	// An Ed25519 key carries its public half, and a damaged one would sign records that never verify.
	probe := []byte("probe")
	signature, err := key.Sign(probe)
	if ok, _ := key.GetPublic().Verify(probe, signature); err != nil || !ok {
		return nil, invalid("the private key is damaged: its signatures do not verify")
	}
	return key, nil
}

// fromPEM converts a key to the protobuf encoding.
func fromPEM(block *pem.Block) ([]byte, error) {
	if block.Type != pemType {
		return nil, errors.New("not an unencrypted PKCS #8 key; convert it with openssl pkcs8 -topk8 -nocrypt")
	}
	standard, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, errors.New("not an Ed25519, RSA or NIST ECDSA key; a secp256k1 key needs the protobuf encoding")
	}
	if key, ok := standard.(ed25519.PrivateKey); ok {
		standard = &key
	}
	key, _, err := crypto.KeyPairFromStdKey(standard)
	if err != nil {
		return nil, err
	}
	return crypto.MarshalPrivateKey(key)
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
	return pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: der}), nil
}

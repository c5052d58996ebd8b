package names

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/libp2p/go-libp2p/core/crypto"
	"golang.org/x/crypto/ssh"

	"github.com/p2pnode/p2pnode/internal/textfile"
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

// ParseKey reads a private key in libp2p's protobuf encoding, or unencrypted in PEM, as OpenSSL and OpenSSH write it.
// Its errors never quote the data.
func ParseKey(data []byte) (crypto.PrivKey, error) {
	if len(data) > KeySizeMax {
		return nil, invalid("not a private key: it has more than %d bytes", KeySizeMax)
	}
	if block := findPEM(data); block != nil {
		var err error
		if data, err = fromPEM(block); err != nil {
			return nil, invalid("read PEM key: %w", err)
		}
	}
	key, err := crypto.UnmarshalPrivateKey(bytes.Clone(data))
	for _, end := range []string{"\n", "\r\n"} { // added by an editor or by echo
		if cut, ok := bytes.CutSuffix(data, []byte(end)); ok && err != nil {
			key, err = crypto.UnmarshalPrivateKey(bytes.Clone(cut))
		}
	}
	if _, wide := textfile.FromUTF16(bytes.NewReader(data)); wide {
		return nil, invalid("not a private key: PowerShell's > destroys a binary key; export it to a named file, or as PEM")
	}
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

// findPEM returns the first private key in a text, or nil. It may be indented, and follow parameters or certificates.
func findPEM(data []byte) *pem.Block {
	var text []byte
	for line := range bytes.Lines(textfile.Decode(data)) {
		text = append(append(text, bytes.TrimSpace(line)...), '\n')
	}
	block, rest := pem.Decode(text)
	for block != nil && !strings.HasSuffix(block.Type, pemType) {
		block, rest = pem.Decode(rest)
	}
	return block
}

// HoldsOtherKey reports whether a file has a private key, even an encrypted one, besides the encoded one.
func HoldsOtherKey(file, encoded []byte) bool {
	marks := bytes.Count(textfile.Decode(file), []byte(pemType)) // two for each key
	found, err := ParseKey(file)
	if err != nil {
		return marks > 0
	}
	key, err := ParseKey(encoded)
	return err != nil || marks > 2 || !key.GetPublic().Equals(found.GetPublic())
}

// fromPEM converts a key to the protobuf encoding.
func fromPEM(block *pem.Block) ([]byte, error) {
	standard, err := ssh.ParseRawPrivateKey(pem.EncodeToMemory(block))
	_, encrypted := errors.AsType[*ssh.PassphraseMissingError](err)
	if encrypted && block.Type == "OPENSSH "+pemType {
		return nil, errors.New("it has a passphrase; remove that from a copy with ssh-keygen -p -f COPY")
	}
	if encrypted || block.Type == "ENCRYPTED "+pemType {
		return nil, errors.New("it has a passphrase; convert it with openssl pkcs8 -topk8 -nocrypt")
	}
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

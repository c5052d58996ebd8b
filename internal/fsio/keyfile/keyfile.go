// Package keyfile reads private keys as other programs save them, and replaces a secret file without losing the old one.
package keyfile

import (
	"bytes"
	"crypto/ed25519"
	"encoding/pem"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"strings"

	"github.com/libp2p/go-libp2p/core/crypto"
	"golang.org/x/crypto/ssh"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
)

// SizeMax is more than any encoded private key has, in bytes.
const SizeMax = 16 << 10

// PEMType labels a PKCS #8 key, and ends the labels of other private keys.
const PEMType = "PRIVATE KEY"

// Parse reads a private key in libp2p's protobuf encoding, or unencrypted in PEM, as OpenSSL and OpenSSH write it.
// Its errors never quote the data.
func Parse(data []byte) (crypto.PrivKey, error) {
	if len(data) > SizeMax {
		return nil, fmt.Errorf("not a private key: it has more than %d bytes", SizeMax)
	}

	// PEM is converted to the protobuf encoding, so the remaining steps serve both.
	if block := findPEM(data); block != nil {
		var err error
		if data, err = fromPEM(block); err != nil {
			return nil, fmt.Errorf("read PEM key: %w", err)
		}
	}

	key, err := crypto.UnmarshalPrivateKey(bytes.Clone(data))
	for _, end := range []string{"\n", "\r\n"} { // added by an editor or by echo
		if cut, ok := bytes.CutSuffix(data, []byte(end)); ok && err != nil {
			key, err = crypto.UnmarshalPrivateKey(bytes.Clone(cut))
		}
	}
	if errors.Is(err, crypto.ErrRsaKeyTooSmall) || errors.Is(err, crypto.ErrRsaKeyTooBig) {
		return nil, err
	}
	if err != nil {
		return nil, errors.New("not a private key in libp2p's protobuf encoding or in PEM (PKCS #8); PowerShell's > destroys the former, so export it to a named file")
	}

	// An Ed25519 key carries its public half, and a damaged one would sign records that never verify.
	probe := []byte("probe")
	signature, err := key.Sign(probe)
	if ok, _ := key.GetPublic().Verify(probe, signature); err != nil || !ok {
		return nil, errors.New("the private key is damaged: its signatures do not verify")
	}
	return key, nil
}

// findPEM returns the first private key in a text, or nil. It may be indented, and follow parameters or certificates.
func findPEM(data []byte) *pem.Block {
	var text []byte
	isLineEnd := func(r rune) bool { return r == '\n' || r == '\r' } // RFC 7468 allows either
	for line := range bytes.FieldsFuncSeq(textfile.Decode(data), isLineEnd) {
		text = append(append(text, bytes.TrimSpace(line)...), '\n')
	}
	block, rest := pem.Decode(text)
	for block != nil && !strings.HasSuffix(block.Type, PEMType) {
		block, rest = pem.Decode(rest)
	}
	return block
}

// HoldsOther reports whether a file has a private key, even an encrypted one, besides the encoded one.
func HoldsOther(file, encoded []byte) bool {
	boundaries := bytes.Count(textfile.Decode(file), []byte(PEMType)) // two for each key
	found, err := Parse(file)
	if err != nil {
		return boundaries > 0
	}
	key, err := Parse(encoded)
	return err != nil || boundaries > 2 || !key.GetPublic().Equals(found.GetPublic())
}

// fromPEM converts a key to the protobuf encoding.
func fromPEM(block *pem.Block) ([]byte, error) {
	standard, err := ssh.ParseRawPrivateKey(pem.EncodeToMemory(block))
	_, encrypted := errors.AsType[*ssh.PassphraseMissingError](err)
	if encrypted && block.Type == "OPENSSH "+PEMType {
		return nil, errors.New("it has a passphrase; remove that from a copy with ssh-keygen -p -f COPY")
	}
	if encrypted || block.Type == "ENCRYPTED "+PEMType {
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

// ReplaceKey is ReplaceFile for a private key, which must be valid.
func ReplaceKey(path string, key []byte) (former string, err error) {
	if _, err := crypto.UnmarshalPrivateKey(key); err != nil {
		return "", fmt.Errorf("read key: %w", err)
	}
	return ReplaceFile(path, key)
}

// ReplaceFile writes a private file. Other content that was there is kept in the file that former
// names, whose name has a checksum so that no earlier one is overwritten.
func ReplaceFile(path string, data []byte) (former string, err error) {
	o := outfile.Options{NewMode: 0o600}
	switch old, err := os.ReadFile(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil || bytes.Equal(old, data):
		return "", err
	default:
		former = fmt.Sprintf("%s.old-%08x", path, crc32.ChecksumIEEE(old))
		if err := outfile.Write(former, old, o); err != nil {
			return "", err
		}
	}
	return former, outfile.Write(path, data, o)
}

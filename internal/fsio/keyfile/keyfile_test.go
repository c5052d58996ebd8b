package keyfile

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/crypto"
	"golang.org/x/crypto/ssh"
	"golang.org/x/text/encoding/unicode"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestKeyFilesAsTheyAreSaved(t *testing.T) {
	key, other := newKey(), toPEM(newKey())
	text, binary := string(toPEM(key)), must.Get(crypto.MarshalPrivateKey(key))
	for name, file := range map[string]string{
		"UTF-16": must.Get(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)),
		"CR":     strings.ReplaceAll(text, "\n", "\r"), "indented": " " + strings.ReplaceAll(text, "\n", "\n\t"),
		"second block": "-----BEGIN EC PARAMETERS-----\nAA==\n-----END EC PARAMETERS-----\n" + text,
		"echoed":       string(binary) + "\r\n",
		"OpenSSH":      string(pem.EncodeToMemory(must.Get(ssh.MarshalPrivateKey(must.Get(crypto.PrivKeyToStdKey(key)), "")))),
	} {
		if got, err := Parse([]byte(file)); err != nil || !got.Equals(key) {
			t.Errorf("%s: another key, or the error %v", name, err)
		}
		if HoldsOther([]byte(file), binary) || !HoldsOther([]byte(file), other) {
			t.Errorf("%s: one key is taken for the other", name)
		}
	}
	for _, file := range []string{text + string(other), strings.ReplaceAll(text, "PRIVATE", "ENCRYPTED PRIVATE")} {
		if !HoldsOther([]byte(file), binary) {
			t.Error("a second or encrypted key is overlooked")
		}
	}
}

func newKey() crypto.PrivKey {
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	return must.Get(key, err)
}

func toPEM(key crypto.PrivKey) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: PEMType, Bytes: must.Get(x509.MarshalPKCS8PrivateKey(ed25519.PrivateKey(must.Get(key.Raw()))))})
}

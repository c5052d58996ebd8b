package names

import (
	"encoding/pem"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/crypto"
	"golang.org/x/crypto/ssh"
	"golang.org/x/text/encoding/unicode"
)

func TestKeyFilesAsTheyAreSaved(t *testing.T) {
	key, other := newKey(), ok(toPEM(newKey()))
	text, binary := string(ok(toPEM(key))), ok(crypto.MarshalPrivateKey(key))
	for name, file := range map[string]string{
		"UTF-16": ok(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)),
		"CR":     strings.ReplaceAll(text, "\n", "\r"), "indented": " " + strings.ReplaceAll(text, "\n", "\n\t"),
		"second block": "-----BEGIN EC PARAMETERS-----\nAA==\n-----END EC PARAMETERS-----\n" + text,
		"echoed":       string(binary) + "\r\n",
		"OpenSSH":      string(pem.EncodeToMemory(ok(ssh.MarshalPrivateKey(ok(crypto.PrivKeyToStdKey(key)), "")))),
	} {
		if got, err := ParseKey([]byte(file)); err != nil || !got.Equals(key) {
			t.Errorf("%s: another key, or the error %v", name, err)
		}
		if HoldsOtherKey([]byte(file), binary) || !HoldsOtherKey([]byte(file), other) {
			t.Errorf("%s: one key is taken for the other", name)
		}
	}
	for _, file := range []string{text + string(other), strings.ReplaceAll(text, "PRIVATE", "ENCRYPTED PRIVATE")} {
		if !HoldsOtherKey([]byte(file), binary) {
			t.Error("a second or encrypted key is overlooked")
		}
	}
}

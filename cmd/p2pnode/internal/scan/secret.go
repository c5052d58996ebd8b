package scan

import (
	"bytes"
	"crypto/x509"
	"io"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/keyfile"
	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
)

// SecretSizeMax is the largest file that is searched for a key, in bytes. A key with its certificates has a few thousand.
const SecretSizeMax = 64 << 10

// A Secret is the reason why an entry stays out of its folder unless the user names it, or "" if there is none.
type Secret string

const (
	gitHistory  Secret = "a git repository has all earlier versions, and often credentials"
	envFile     Secret = "such a file often holds passwords"
	privateKey  Secret = "it holds a private key"
	recoveryKey Secret = "it holds a recovery key"
)

// SecretByName returns the secret that the name of a file or folder stands for. Case does not count, since some disks
// ignore it.
func SecretByName(name string, isDir bool) Secret {
	name = strings.ToLower(name)
	switch {
	case name == ".git":
		return gitHistory
	case isDir && name == "private-keys-v1.d": // GnuPG's
		return privateKey
	case isDir:
		return ""
	case isEnvName(name):
		return envFile
	case path.Ext(name) == ".p12", path.Ext(name) == ".pfx", name == "secring.gpg":
		return privateKey
	}
	return ""
}

// isEnvName accepts .env, .env.local, .env~, .envrc and prod.env, but not the templates that projects publish.
func isEnvName(name string) bool {
	words := strings.FieldsFunc(name, func(c rune) bool { return strings.ContainsRune(".-_~", c) })
	isTemplate := slices.ContainsFunc(words, func(word string) bool {
		return word == "example" || word == "sample" || word == "template" || word == "dist"
	})
	beginsSo := strings.HasPrefix(name, ".") && len(words) > 0 && (words[0] == "env" || words[0] == "envrc")
	return !isTemplate && (beginsSo || path.Ext(name) == ".env")
}

// SecretIn returns the secret in the content of a file. Binary data counts only if all of it is a key, so that no file
// of a database is ever taken for one.
func SecretIn(data []byte) Secret {
	if isBinaryKey(data) {
		return privateKey
	}
	text := textfile.Decode(data)
	switch {
	case bytes.IndexByte(text, 0) >= 0:
		return ""
	case hasTextKey(text):
		return privateKey
	case follows(text, "p2precovery", `[a-z2-7]{8}(\s*[a-z2-7]){56}`), follows(text, "P2PRECOVERY", `[A-Z2-7]{8}(\s*[A-Z2-7]){56}`):
		return recoveryKey
	}
	return ""
}

// isBinaryKey recognizes libp2p's encoding, which key export writes, a private network's key, and DER.
func isBinaryKey(data []byte) bool {
	const keyTypeTag, keyDataTag, sequenceTag = 0x08, 0x12, 0x30
	switch {
	case len(data) < 3:
		return false
	case data[0] == keyTypeTag && data[2] == keyDataTag:
		_, err := keyfile.Parse(data)
		return err == nil
	case data[0] == sequenceTag:
		_, pkcs8 := x509.ParsePKCS8PrivateKey(data)
		_, pkcs1 := x509.ParsePKCS1PrivateKey(data)
		_, sec1 := x509.ParseECPrivateKey(data)
		return pkcs8 == nil || pkcs1 == nil || sec1 == nil
	}
	return bytes.HasPrefix(data, []byte("/key/swarm/psk/"))
}

// hasTextKey recognizes the keys of OpenSSL, OpenSSH, PGP, PuTTY, age and Kubo. In a file that is not PEM, such as JSON
// or source code, the key's data must follow the label, so that a text which only mentions a label does not count.
func hasTextKey(text []byte) bool {
	const label, data = `( BLOCK)?-----`, `(\s|\\[rn]|[\w-]+: .*\n)*[A-Za-z0-9+/]{40}`
	start := bytes.TrimSpace(text)
	if bytes.HasPrefix(start, []byte("-----BEGIN ")) {
		return follows(text, keyfile.PEMType, label)
	}
	return bytes.HasPrefix(start, []byte("PuTTY-User-Key-File-")) ||
		follows(text, keyfile.PEMType, label+data) ||
		follows(text, "AGE-SECRET-KEY-1", `[0-9A-Z]{58}`) ||
		follows(text, `"PrivKey"`, `:\s*"CA[A-Za-z0-9+/]{40}`)
}

// follows reports whether text has a word and then a match of a regular expression. Few files have the word, so the
// expression is rarely compiled.
func follows(text []byte, word, expression string) bool {
	return bytes.Contains(text, []byte(word)) && regexp.MustCompile(regexp.QuoteMeta(word)+expression).Match(text)
}

// secretByEntry is SecretByName for an entry on a disk.
func secretByEntry(info fs.FileInfo) Secret { return SecretByName(info.Name(), info.IsDir()) }

// secretAt returns the secret of a path, by its name or, for a small file, by its content.
func secretAt(name string, info fs.FileInfo) (Secret, error) {
	secret := secretByEntry(info)
	if secret != "" || !info.Mode().IsRegular() || info.Size() == 0 || info.Size() > SecretSizeMax {
		return secret, nil
	}
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()

	data := make([]byte, info.Size())
	n, err := io.ReadFull(f, data)
	if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF { // a file may shrink
		return "", err
	}
	return SecretIn(data[:n]), nil
}

// leftOutFor says why an entry is left out, and how to include it.
func (s Secret) leftOutFor(name string) string {
	return string(s) + "; to include it: --exclude '!" + asPattern(name) + "'"
}

// asPattern returns a name if it is safe to paste into a shell as a pattern, and else a placeholder.
func asPattern(name string) string {
	const plain = "abcdefghijklmnopqrstuvwxyz0123456789._-~"
	if strings.Trim(strings.ToLower(name), plain) != "" {
		return "NAME"
	}
	return name
}

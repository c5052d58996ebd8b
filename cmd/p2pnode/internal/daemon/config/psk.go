package config

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/base/suggest"
	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
)

const (
	pskSize = 32 // bytes
	// pskHeader begins the first line of the files that other programs call swarm.key. The second
	// is the encoding of the key that follows
	// (https://github.com/libp2p/specs/blob/master/pnet/Private-Networks-PSK-V1.md).
	pskHeader = "/key/swarm/psk/"
	pskBinary = "/bin/"
)

// readPSK reads the key of a private network: 32 bytes in hex, by themselves or in the format of
// libp2p.
func readPSK(path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, invalid(missingHint(path, err), "read psk_file: %v", err)
	}
	key, err := DecodePSK(data)
	if err != nil {
		return nil, invalid("to generate a key: openssl rand -hex 32", "read psk_file %s: %v", path, err)
	}
	return key, nil
}

// DecodePSK returns the key in the content of a psk_file.
func DecodePSK(data []byte) ([]byte, error) {
	if key := decodePSK(data); len(key) == pskSize { // a binary key is no text
		return key, nil
	}
	data = textfile.Decode(data)
	key := decodePSK(data)
	if len(key) != pskSize {
		return nil, fmt.Errorf("not a key of %d bytes in hex: %s", pskSize, keyDefect(string(data)))
	}
	return key, nil
}

// missingHint says why a path leads to no file.
func missingHint(path string, err error) string {
	switch stray := suggest.Stray(path); {
	case !errors.Is(err, fs.ErrNotExist):
		return ""
	case stray != "":
		return stray
	case filepath.Separator != '\\' && strings.Contains(path, `\`):
		return "a backslash separates folders only on Windows: use /"
	case strings.ContainsAny(path, "$%"):
		return "variables in a setting are not expanded: use ~/ or the full path"
	case len(decodePSK([]byte(path))) == pskSize:
		return "psk_file takes the path of a key file, not the key itself"
	case !filepath.IsAbs(path):
		return "a relative path is resolved against the current folder, then the repo"
	}
	return ""
}

// keyDefect says why text is no key, and quotes nothing that could be part of one.
func keyDefect(text string) string {
	words := strings.Fields(text)
	if len(words) > 0 && strings.HasPrefix(words[0], pskHeader) {
		if len(words) < 2 || words[1] != "/base16/" {
			return "the header must be followed by a line /base16/, /base64/ or /bin/ and the key in that encoding"
		}
		words = words[2:]
	}
	digits := strings.Join(words, "")
	rest := strings.TrimLeft(digits, "0123456789abcdefABCDEF")
	if rest == "" {
		return fmt.Sprintf("it has %d digits, not %d", len(digits), 2*pskSize)
	}
	return cmp.Or(suggest.Stray(rest), fmt.Sprintf("character %d is not a hex digit", len(digits)-len(rest)+1))
}

// decodePSK decodes bare hex, or libp2p's format in any of its encodings. The caller must check the result's length: it
// is not pskSize if data is no key.
func decodePSK(data []byte) []byte {
	words := bytes.Fields(data)
	if len(words) < 2 || !bytes.HasPrefix(words[0], []byte(pskHeader)) {
		return decodeHex(words)
	}
	switch string(words[1]) {
	case "/base16/":
		return decodeHex(words[2:])
	case "/base64/":
		text := strings.TrimRight(string(bytes.Join(words[2:], nil)), "=")
		key, err := base64.RawStdEncoding.DecodeString(text)
		if err != nil {
			return nil
		}
		return key
	case pskBinary:
		_, rest, _ := bytes.Cut(data, words[1])
		_, key, _ := bytes.Cut(rest, []byte("\n"))
		if len(key) > pskSize && len(bytes.TrimRight(key[pskSize:], "\r\n")) == 0 { // an editor has ended the line
			key = key[:pskSize]
		}
		return key
	}
	return nil
}

func decodeHex(words [][]byte) []byte {
	key, err := hex.DecodeString(string(bytes.Join(words, nil)))
	if err != nil {
		return nil
	}
	return key
}

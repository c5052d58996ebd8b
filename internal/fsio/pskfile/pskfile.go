// Package pskfile reads and writes the file that holds the pre-shared key of a private network.
//
// Invariant: no error quotes a part of the key.
package pskfile

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/p2pnode/p2pnode/internal/base/suggest"
	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
)

const (
	size = 32 // bytes
	// header begins the first line of the files that other programs call swarm.key. The second
	// is the encoding of the key that follows
	// (https://github.com/libp2p/specs/blob/master/pnet/Private-Networks-PSK-V1.md).
	header = "/key/swarm/psk/"
	binary = "/bin/"
)

// Encode returns the content of a file for a key, in libp2p's format.
func Encode(key []byte) []byte { return fmt.Appendf(nil, "%s1.0.0/\n/base16/\n%x\n", header, key) }

// Decode returns the key in the content of a psk_file.
func Decode(data []byte) ([]byte, error) {
	if key := decode(data); len(key) == size { // a binary key is no text
		return key, nil
	}
	data = textfile.Decode(data)
	key := decode(data)
	if len(key) != size {
		return nil, fmt.Errorf("not a key of %d bytes in hex: %s", size, keyDefect(string(data)))
	}
	return key, nil
}

// keyDefect says why text is no key, and quotes nothing that could be part of one.
func keyDefect(text string) string {
	words := strings.Fields(text)
	if len(words) > 0 && strings.HasPrefix(words[0], header) {
		if len(words) < 2 || words[1] != "/base16/" {
			return "the header must be followed by a line /base16/, /base64/ or /bin/ and the key in that encoding"
		}
		words = words[2:]
	}
	digits := strings.Join(words, "")
	rest := strings.TrimLeft(digits, "0123456789abcdefABCDEF")
	if rest == "" {
		return fmt.Sprintf("it has %d digits, not %d", len(digits), 2*size)
	}
	return cmp.Or(suggest.Stray(rest), fmt.Sprintf("character %d is not a hex digit", len(digits)-len(rest)+1))
}

// decode decodes bare hex, or libp2p's format in any of its encodings. The caller must check the result's length: it
// is not size if data is no key.
func decode(data []byte) []byte {
	words := bytes.Fields(data)
	if len(words) < 2 || !bytes.HasPrefix(words[0], []byte(header)) {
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
	case binary:
		_, rest, _ := bytes.Cut(data, words[1])
		_, key, _ := bytes.Cut(rest, []byte("\n"))
		if len(key) > size && len(bytes.TrimRight(key[size:], "\r\n")) == 0 { // an editor has ended the line
			key = key[:size]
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

// Package pskfile reads and writes the file that holds the pre-shared key of a private network: the key in hex, or the
// format that other programs call swarm.key (https://github.com/libp2p/specs/blob/master/pnet/Private-Networks-PSK-V1.md).
//
// Invariant: no error quotes a part of the key, so those of libp2p are not passed on.
package pskfile

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/libp2p/go-libp2p/core/pnet"

	"github.com/p2pnode/p2pnode/internal/fsio/smallfile"
	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
)

const (
	size = 32 // bytes
	// fileSizeMax is in bytes, and leaves room for any encoding and layout of a key.
	fileSizeMax = 64 << 10
	// header is the first line of a swarm.key. The second names the encoding of the key that follows.
	header = "/key/swarm/psk/1.0.0/"
)

// Encode returns the content of a file for a key, in libp2p's format.
func Encode(key []byte) []byte { return fmt.Appendf(nil, "%s\n/base16/\n%x\n", header, key) }

// ReadFile returns the content of a psk_file, unless it is too large for one.
func ReadFile(path string) ([]byte, error) { return smallfile.Read(path, fileSizeMax) }

// Decode returns the key in the content of a psk_file.
func Decode(data []byte) ([]byte, error) {
	text := string(textfile.Decode(data))
	words := strings.Fields(text)
	if len(words) < 2 || !strings.HasPrefix(words[0], "/key/swarm/psk/") {
		return decodeHex(strings.Join(words, ""))
	}

	// libp2p allows no white space but its two line ends, and needs the padding of base64.
	encoding := words[1]
	encoded := strings.Join(words[2:], "") + "="
	if encoding == "/bin/" {
		_, rest, _ := strings.Cut(text, encoding)
		_, encoded, _ = strings.Cut(rest, "\n")
	}
	file := []byte(header + "\n" + encoding + "\n" + encoded)

	// libp2p ignores what follows the key, so one digit too many would silently give another key. A file that is not too
	// long has no key without its last digit.
	key, err := pnet.DecodeV1PSK(bytes.NewReader(file))
	digits := bytes.TrimRight(file, "=\r\n")
	if _, short := pnet.DecodeV1PSK(bytes.NewReader(digits[:len(digits)-1])); err != nil || short == nil {
		return nil, fmt.Errorf("the header must be followed by a line /base16/, /base64/ or /bin/, and a key of %d bytes in that encoding", size)
	}
	return key, nil
}

func decodeHex(digits string) ([]byte, error) {
	key, err := hex.DecodeString(digits)
	if _, stray := errors.AsType[hex.InvalidByteError](err); stray {
		return nil, errors.New("not a key in hex: it has other characters than 0-9 and a-f")
	}
	if err != nil || len(key) != size {
		return nil, fmt.Errorf("not a key in hex: it has %d digits, not %d", len(digits), 2*size)
	}
	return key, nil
}

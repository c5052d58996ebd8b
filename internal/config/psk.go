package config

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"strings"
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
	data, err := readText(path)
	if err != nil {
		return nil, invalid("", "read psk_file: %v", err)
	}
	key := decodePSK(data)
	if len(key) != pskSize {
		return nil, invalid("openssl rand -hex 32 makes one", "read psk_file %s: not a key of %d bytes in hex", path, pskSize)
	}
	return key, nil
}

// decodePSK returns nil, or something of another length, if data is no key.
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

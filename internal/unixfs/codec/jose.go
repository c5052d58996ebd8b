package codec

import "errors"

var errJOSE = errors.New("dag-jose payload is not a CID")

// joseLinks finds the links of signed or encrypted data: a map of dag-cbor whose "payload", if it
// has one, is the bytes of the CID that was signed (https://ipld.io/specs/codecs/dag-jose/spec/).
func joseLinks(b []byte) ([]Link, error) {
	// This also validates the block, so the sizes below need no bounds checks.
	links, err := cborLinks(b)
	if err != nil {
		return nil, err
	}

	major, entries, b, err := cborHead(b)
	if err != nil || major != cborMap {
		return nil, errCBOR
	}
	for range entries {
		major, size, rest, err := cborHead(b)
		if err != nil || major != cborText {
			return nil, errCBOR
		}
		key, value := string(rest[:size]), rest[size:]
		if key == "payload" {
			major, size, rest, err := cborHead(value)
			if err != nil || major != cborBytes {
				return nil, errJOSE
			}
			c, err := castCID(rest[:size])
			if err != nil {
				return nil, errJOSE
			}
			return addLink(links, c)
		}
		if _, b, err = cborValue(nil, value); err != nil {
			return nil, err
		}
	}
	return links, nil
}

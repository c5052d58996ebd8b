package codec

import (
	"bytes"
	"encoding/hex"
	"errors"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"
)

// An object of git is its type, its size as text and a zero byte, and then
// (https://git-scm.com/docs/user-manual, "Object storage format")
//
//	blob     bytes
//	tree     mode " " name "\0" SHA-1 of 20 bytes, repeated
//	commit   lines up to an empty one, "tree HEX", "parent HEX" and "mergetag object HEX" among them
//	tag      the same, with "object HEX"

const sha1Size = 20

// gitModule is the mode of a submodule. Its commit belongs to another repository, so it is not a link.
const gitModule = "160000"

var errGit = errors.New("malformed git object")

// gitLinks finds the links of a git object (https://ipld.io/specs/codecs/git/).
func gitLinks(b []byte) ([]Link, error) {
	head, body, ok := bytes.Cut(b, []byte{0})
	kind, _, sized := bytes.Cut(head, []byte(" "))
	if !ok || !sized {
		return nil, errGit
	}
	switch string(kind) {
	case "blob":
		return nil, nil
	case "tree":
		return gitTree(body)
	case "commit":
		return gitLines(body, "tree ", "parent ", "mergetag object ")
	case "tag":
		return gitLines(body, "object ")
	}
	return nil, errGit
}

func gitTree(b []byte) (links []Link, err error) {
	for len(b) > 0 {
		entry, rest, ok := bytes.Cut(b, []byte{0})
		mode, _, named := bytes.Cut(entry, []byte(" "))
		if !ok || !named || len(rest) < sha1Size {
			return nil, errGit
		}
		if string(mode) != gitModule {
			if links, err = addGit(links, rest[:sha1Size]); err != nil {
				return nil, err
			}
		}
		b = rest[sha1Size:]
	}
	return links, nil
}

// gitLines returns the hashes in the header lines that begin with one of words.
func gitLines(b []byte, words ...string) (links []Link, err error) {
	for len(b) > 0 && b[0] != '\n' { // an empty line begins the message
		var line []byte
		line, b, _ = bytes.Cut(b, []byte("\n"))
		for _, word := range words {
			text, ok := bytes.CutPrefix(line, []byte(word))
			if !ok {
				continue
			}
			hash := make([]byte, hex.DecodedLen(len(text)))
			if _, err := hex.Decode(hash, text); err != nil || len(hash) != sha1Size {
				return nil, errGit
			}
			if links, err = addGit(links, hash); err != nil {
				return nil, err
			}
		}
	}
	return links, nil
}

// addGit appends a link to the object with that SHA-1.
func addGit(links []Link, hash []byte) ([]Link, error) {
	mh, err := multihash.Encode(hash, multihash.SHA1)
	if err != nil {
		return nil, err
	}
	return addLink(links, cid.NewCidV1(cid.GitRaw, mh))
}

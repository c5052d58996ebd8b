// Package codec decodes blocks into nodes and links, and encodes nodes.
//
// Node is a UnixFS node: a dag-pb block whose data is a UnixFS message. Decode reads one, and Encode writes the same
// bytes as Kubo. Links extracts only the links, from dag-pb, dag-cbor, dag-json, dag-jose, git, raw, json and cbor
// blocks.
//
// The package handles one block at a time. Callers check parent and child sizes, entry names and HAMT positions. It
// scans dag-cbor and dag-json without building their values.
//
// Invariant: decoding allocates in proportion to the block's size, never to declared lengths, and every returned CID
// passes block.Check. A decoded node encodes to one canonical form, which further round trips preserve.
//
// Sources: dag-pb (https://ipld.io/specs/codecs/dag-pb/spec/), the UnixFS specification
// (https://specs.ipfs.tech/unixfs/), dag-cbor (https://ipld.io/specs/codecs/dag-cbor/spec/) and dag-json
// (https://ipld.io/specs/codecs/dag-json/spec/).
package codec

import (
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// Limits that apply to every block, whatever its origin.
const (
	// LinksMax is the most links in one block. A block of block.SizeMax has
	// room for about 46,000 entries with a sha2-256 CID.
	LinksMax = 1 << 16
	// SizeMax is the most bytes that a file may have, or a DAG may claim; sums
	// of sizes stay clear of overflow below it.
	SizeMax = 1 << 62
	// nestedMax is how deep lists and maps may nest in dag-cbor and dag-json.
	nestedMax = 1024
)

// Multicodecs without links, even where the data looks like one.
const (
	plainJSON = 0x0200
	plainCBOR = 0x51
)

// Link is a link as it is encoded in a block.
type Link struct {
	Name  string // dag-pb only
	Cid   cid.Cid
	Tsize uint64 // dag-pb only: bytes of all blocks below, as claimed; 0 means not known
}

// Links returns all links of a dag-pb, dag-cbor, dag-json, dag-jose or git block, in their encoded order. Raw, json and
// cbor blocks have none. It fails with a *CodecError on other codecs, and with a *FormatError on a malformed block.
func Links(b block.Block) ([]Link, error) {
	var links []Link
	var err error
	switch b.Cid().Type() {
	case cid.Raw, plainJSON, plainCBOR:
		return nil, nil
	case cid.DagProtobuf:
		links, _, err = decodePB(b.RawData())
	case cid.DagCBOR:
		links, err = cborLinks(b.RawData())
	case cid.DagJSON:
		links, err = jsonLinks(b.RawData())
	case cid.DagJOSE:
		links, err = joseLinks(b.RawData())
	case cid.GitRaw:
		links, err = gitLinks(b.RawData())
	default:
		return nil, &CodecError{Cid: b.Cid()}
	}
	if err != nil {
		return nil, &FormatError{Cid: b.Cid(), What: err.Error()}
	}
	return links, nil
}

// addLink appends a link, or fails beyond LinksMax.
func addLink(links []Link, c cid.Cid) ([]Link, error) {
	if len(links) == LinksMax {
		return nil, errLinks
	}
	return append(links, Link{Cid: c}), nil
}

// castCID parses a binary CID, which must pass block.Check.
func castCID(b []byte) (cid.Cid, error) {
	if len(b) > block.CIDSizeMax {
		return cid.Undef, block.ErrCIDSize
	}
	c, err := cid.Cast(b)
	if err != nil {
		return cid.Undef, err
	}
	return c, block.Check(c)
}

// FormatError reports a block that contradicts its codec or its parent: it is malformed, declares a wrong size, or has
// an invalid entry name.
type FormatError struct {
	Cid  cid.Cid
	What string
}

func (e *FormatError) Error() string { return fmt.Sprintf("decode %s: %s", e.Cid, e.What) }

// CodecError reports a block of an unsupported codec.
type CodecError struct{ Cid cid.Cid }

func (e *CodecError) Error() string {
	return fmt.Sprintf("decode %s: codec 0x%x is not supported here", e.Cid, e.Cid.Type())
}

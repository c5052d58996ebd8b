package codec

import (
	"bytes"
	"encoding/json"
	"strconv"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// IsRecord reports whether c names a dag-cbor or dag-json block. A path leads through such a
// block by its map keys and list indexes (https://ipld.io/docs/data-model/pathing/).
func IsRecord(c cid.Cid) bool { return c.Type() == cid.DagCBOR || c.Type() == cid.DagJSON }

// Follow descends into a record by names until it reaches a link, and returns the link and the
// number of names used. The link is cid.Undef if the last name used does not exist, or if the
// names end at a value that is not a link. It fails as Links does.
func Follow(b block.Block, names []string) (link cid.Cid, used int, err error) {
	if !IsRecord(b.Cid()) {
		return cid.Undef, 0, &CodecError{Cid: b.Cid()}
	}
	if _, err := Links(b); err != nil { // validates the block, so the functions below need not
		return cid.Undef, 0, err
	}

	field, asLink := cborField, cborAsLink
	if b.Cid().Type() == cid.DagJSON {
		field, asLink = jsonField, jsonAsLink
	}

	value := b.RawData()
	for i, name := range names {
		value = field(value, name)
		if value == nil {
			return cid.Undef, i + 1, nil
		}
		if link := asLink(value); link.Defined() {
			return link, i + 1, nil
		}
	}
	return cid.Undef, len(names), nil
}

// isIndex reports whether name is the decimal number i.
func isIndex(name string, i uint64) bool {
	n, err := strconv.ParseUint(name, 10, 64)
	return err == nil && n == i
}

// cborField returns b from the named element of the map or list that b begins with, or nil.
func cborField(b []byte, name string) []byte {
	major, count, b, err := cborHead(b)
	container := major == cborMap || major == cborList
	if err != nil || !container {
		return nil
	}
	for i := range count {
		found := major == cborList && isIndex(name, i)
		if major == cborMap {
			kind, size, key, _ := cborHead(b)
			found = kind == cborText && string(key[:size]) == name
			_, b, _ = cborValue(nil, b)
		}
		if found {
			return b
		}
		_, b, _ = cborValue(nil, b)
	}
	return nil
}

// cborAsLink returns the link that b begins with, or cid.Undef.
func cborAsLink(b []byte) cid.Cid {
	if major, tag, b, err := cborHead(b); err == nil && major == cborTag {
		if links, _, err := cborLink(nil, b, tag); err == nil {
			return links[0].Cid
		}
	}
	return cid.Undef
}

// jsonField is cborField for dag-json.
func jsonField(b []byte, name string) []byte {
	d := json.NewDecoder(bytes.NewReader(b))
	open, _ := d.Token()
	if open != json.Delim('{') && open != json.Delim('[') {
		return nil
	}
	var skipped json.RawMessage
	for i := uint64(0); d.More(); i++ {
		found := open == json.Delim('[') && isIndex(name, i)
		if open == json.Delim('{') {
			key, _ := d.Token()
			found = key == name
		}
		if found {
			return bytes.TrimLeft(b[d.InputOffset():], ":, \t\r\n")
		}
		if d.Decode(&skipped) != nil {
			return nil
		}
	}
	return nil
}

// jsonAsLink is cborAsLink for dag-json.
func jsonAsLink(b []byte) cid.Cid {
	d := json.NewDecoder(bytes.NewReader(b))
	var tokens [4]json.Token
	for i := range tokens {
		tokens[i], _ = d.Token()
	}
	text, isText := tokens[2].(string)
	if tokens[0] != json.Delim('{') || tokens[1] != "/" || !isText || tokens[3] != json.Delim('}') {
		return cid.Undef
	}
	c, _ := cid.Decode(text) // cid.Undef on an error
	return c
}

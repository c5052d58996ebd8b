package codec

import (
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// plainDir is the UnixFS message of a directory that is not sharded and has no metadata.
const plainDir = "\x08\x01"

// Lookup returns the first link with a name in a directory that is not sharded and has no metadata. It reports false
// if the name is missing, and for any other or malformed block. Unlike Decode, it does not copy the other links.
func Lookup(b block.Block, name string) (cid.Cid, bool) {
	if b.Cid().Type() != cid.DagProtobuf {
		return cid.Undef, false
	}

	// The scan continues after a match and checks every CID, so that it accepts no block that Decode refuses.
	var found cid.Cid
	count := 0
	data, err := scanPB(b.RawData(), func(l rawLink) (err error) {
		count++
		switch {
		case count > LinksMax:
			err = errLinks
		case string(l.name) == name && !found.Defined():
			found, err = castCID(l.hash)
		case !isUsualCID(l.hash):
			_, err = castCID(l.hash)
		}
		return err
	})
	if err != nil || string(data) != plainDir {
		return cid.Undef, false
	}
	return found, found.Defined()
}

// isUsualCID reports whether b names a raw or dag-pb block by sha2-256. Such a CID is valid whatever its digest is.
func isUsualCID(b []byte) bool {
	const sha256, digestSize = "\x12\x20", 32
	switch string(b[:max(0, len(b)-digestSize)]) {
	case sha256, "\x01\x55" + sha256, "\x01\x70" + sha256:
		return true
	}
	return false
}

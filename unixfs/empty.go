package unixfs

import (
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// The block of an empty directory, and its SHA-256 digest.
const (
	emptyDir       = "\x0a\x02\x08\x01"
	emptyDirDigest = "\x59\x94\x84\x39\x06\x5f\x29\x61\x9e\xf4\x12\x80\xcb\xb9\x32\xbe\x52\xc5\x6d\x99\xc5\x96\x6b\x65\xe0\x11\x12\x39\xf0\x98\xbb\xef"
)

// EmptyDir returns the empty directory, QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn, if c has its multihash. Clients
// and health checks expect every IPFS node to have that block.
func EmptyDir(c cid.Cid) (block.Block, bool) {
	if !strings.HasSuffix(c.KeyString(), emptyDirDigest) {
		return block.Block{}, false
	}
	b, err := block.Verify(c, []byte(emptyDir))
	return b, err == nil
}

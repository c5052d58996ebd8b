package control

import (
	"archive/tar"
	"cmp"
	"strconv"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// StoredHeader returns the tar entry that puts a file or folder of a live share's last version into the next one. It
// needs the item's Name, Cid and Tsize. The add reports no item for it.
func StoredHeader(it Item) *tar.Header {
	return adapter.StoredHeader(it.Name, it.Cid, it.Tsize)
}

func addStored(a *node.Adder, name string, h *tar.Header) error {
	c, badCid := cid.Decode(h.PAXRecords[adapter.PAXCid])
	tsize, badSize := strconv.ParseUint(h.PAXRecords[adapter.PAXTsize], 10, 63)
	err := cmp.Or(badCid, badSize)
	if err == nil {
		err = a.Link(name, unixfs.Link{Cid: c, Tsize: tsize})
	}
	if err != nil {
		return &Error{Code: CodeUsage, Message: err.Error(), cause: err}
	}
	return nil
}

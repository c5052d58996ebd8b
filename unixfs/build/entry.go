package build

import (
	"encoding/binary"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/unixfs"
)

// An entry is a link of a Tree, which may hold millions. That of a file without a mode or time is packed into a third
// of the memory.
type entry struct {
	packed string       // Size (uvarint) | Tsize (uvarint) | CID
	other  *unixfs.Link // if it is not packed
}

func newEntry(l unixfs.Link) entry {
	plain := unixfs.Link{Name: l.Name, Cid: l.Cid, Type: unixfs.TypeFile, Size: l.Size, Tsize: l.Tsize}
	if l != plain {
		return entry{other: new(l)}
	}
	sizes := binary.AppendUvarint(nil, l.Size)
	sizes = binary.AppendUvarint(sizes, l.Tsize)
	return entry{packed: string(sizes) + l.Cid.KeyString()}
}

func (e entry) link(name string) unixfs.Link {
	if e.other != nil {
		return *e.other
	}
	packed := []byte(e.packed)
	size, n := binary.Uvarint(packed)
	tsize, m := binary.Uvarint(packed[n:])
	c, _ := cid.Cast(packed[n+m:]) // it was a CID
	return unixfs.Link{Name: name, Cid: c, Type: unixfs.TypeFile, Size: size, Tsize: tsize}
}

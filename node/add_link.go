package node

import (
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Link adds at path a file or directory of a live share's last version, without reading it. It needs l.Cid and l.Tsize.
// Other adds refuse it, since only the Commit of a live share checks that every block is stored.
func (a *Adder) Link(path string, l unixfs.Link) error {
	if err := a.handle.enter(); err != nil {
		return fmt.Errorf("link %s: %w", path, err)
	}
	defer a.handle.leave(nil)
	switch {
	case !l.Cid.Defined():
		return fmt.Errorf("link %s: %w", path, block.ErrUndefined)
	case a.o.Share == nil || a.o.Share.Live == "":
		return fmt.Errorf("link %s: only a live share takes stored content; add the files instead", path)
	}
	return a.tree.Add(path, l)
}

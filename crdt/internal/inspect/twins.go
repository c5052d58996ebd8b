package inspect

import (
	"slices"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
)

// WithdrawnTwins returns the twins of which some commits withdraw a merge.
func WithdrawnTwins(doc Doc, commits []block.Block) (twins []commit.ID, _ error) {
	d := doc.inner()
	if !receipt.HasAny(d.State.Root) { // most pages, whose commits need not be read
		return nil, nil
	}
	read := d.Reader()
	for _, b := range commits {
		id, _ := commit.IDOf(b.Cid())
		n, ok := d.History.Number(id)
		if !ok || !strings.HasPrefix(read.Marker(n), marker.Correction) {
			continue
		}
		for path := range read.Edits(n) {
			text, isRecord := receipt.TwinAt(path)
			c, err := cid.Decode(text)
			if twin, _ := commit.IDOf(c); isRecord && err == nil && !slices.Contains(twins, twin) {
				twins = append(twins, twin)
			}
		}
	}
	return twins, read.Err
}

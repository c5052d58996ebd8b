package inspect

import (
	"slices"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
)

// HasMerged reports whether a document has any version of a twin.
func HasMerged(doc Doc, twin commit.ID) bool {
	d := doc.inner()
	return len(receipt.Read(d.State.Root, d.ID, twin.String()).Last()) > 0
}

// DisputedTwins returns the twins of which some commits withdraw a merge, or make one lose.
func DisputedTwins(doc Doc, commits []block.Block) (twins []commit.ID, _ error) {
	d := doc.inner()
	if !receipt.HasAny(d.State.Root) { // most pages, whose commits need not be read
		return nil, nil
	}
	read := d.Reader()
	for _, b := range commits {
		id, _ := commit.IDOf(b.Cid())
		n, ok := d.History.Number(id)
		if !ok {
			continue
		}
		for _, name := range disputedBy(d, read, n) {
			c, err := cid.Decode(name)
			if twin, _ := commit.IDOf(c); err == nil && !slices.Contains(twins, twin) {
				twins = append(twins, twin)
			}
		}
	}
	return twins, read.Err
}

// disputedBy is DisputedTwins for one commit. It may name a twin several times.
func disputedBy(d *core.Doc, read *core.Reader, n int) (twins []string) {
	m := read.Marker(n)
	if twin, _, ok := receipt.ParseMarker(m); ok && len(receipt.Read(d.State.Root, d.ID, twin).Pending(d.ID)) > 0 {
		return []string{twin}
	}
	if !strings.HasPrefix(m, marker.Correction) {
		return nil
	}
	for path := range read.Edits(n) {
		if twin, isRecord := receipt.TwinAt(path); isRecord {
			twins = append(twins, twin)
		}
	}
	return twins
}

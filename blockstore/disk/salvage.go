package disk

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
	"github.com/p2pnode/p2pnode/internal/content/car"
)

// SalvageResult counts the bytes of a file that Salvage could not use.
type SalvageResult struct {
	BadBytes int64 // bytes outside any valid block
	GaveUp   bool  // the scan stopped after too many invalid sections; valid blocks may follow
}

// Salvage calls visit for every valid block in a segment or other CAR file, skipping any damage. The segment's store
// need not be usable.
func Salvage(ctx context.Context, path string, visit func(block.Block) error) (SalvageResult, error) {
	f, err := os.Open(path)
	if err != nil {
		return SalvageResult{}, fmt.Errorf("salvage blocks: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return SalvageResult{}, fmt.Errorf("salvage blocks: %w", err)
	}
	from, to := car.Sections(f, info.Size())
	if _, ok := segment.Number(filepath.Base(path)); ok && filepath.Base(filepath.Dir(path)) == "segments" {
		from, to = min(segment.HeaderSize, info.Size()), info.Size() // its header may have decayed
	}
	res, err := segment.Scan(ctx, &segment.Lenient{File: f}, from, to, func(sec segment.Section) error {
		b, err := block.Verify(sec.Cid, bytes.Clone(sec.Data))
		if err != nil {
			return err
		}
		return visit(b)
	})
	out := SalvageResult{BadBytes: to - res.End, GaveUp: res.GaveUp}
	for _, s := range res.Bad {
		out.BadBytes += s.To - s.From
	}
	if err != nil {
		return out, fmt.Errorf("salvage blocks of %s: %w", path, err)
	}
	return out, nil
}

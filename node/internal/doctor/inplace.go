package doctor

import (
	"context"
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
)

// Files describes the user's files that hold blocks in place.
type Files interface {
	FilesBelow(context.Context, ...cid.Cid) (inplace.Survey, error)
}

// inPlaceRoots returns the roots that may depend on the user's files.
func (d *Doctor) inPlaceRoots(ctx context.Context) (cids []cid.Cid) {
	if d.Files == nil {
		return nil
	}
	roots, _ := d.Collector.Roots(ctx) // verify reports damaged roots
	for _, r := range roots {
		if r.InPlace {
			cids = append(cids, r.Cid)
		}
	}
	return cids
}

// checkInPlace reports whether the files below roots still hold their blocks.
func (d *Doctor) checkInPlace(ctx context.Context, roots ...cid.Cid) Finding {
	ctx, cancel := context.WithTimeout(ctx, measureTime)
	defer cancel()
	v, err := d.Files.FilesBelow(ctx, roots...)
	switch {
	case len(v.Problems) > 0:
		first := v.Problems[0]
		return problem(fmt.Sprintf("%d of %s cannot be served; %s: %v", len(v.Problems), count(v.Files, "in-place file"), first.Path, first.Cause),
			"restore the file or mount its disk, or share or add it again from where it is now; p2pnode verify lists all such files")
	case err != nil:
		return warning("not all in-place files were checked: "+err.Error(), "check them with p2pnode verify")
	}
	return ok(fmt.Sprintf("%s served from %s", size(v.Bytes), count(v.Files, "file")))
}

package disk

import (
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
)

// quarantineFilesMax is how many corrupt sections are kept for diagnosis. Further ones are only reported.
const quarantineFilesMax = 256

// quarantine drops the corrupt block at l. It saves the bytes in the quarantine folder, removes the block from
// the index so that it can be put again, and calls OnCorrupt. The result is a *CorruptError, or segment.ErrGone
// if the block is no longer at l.
func (s *Store) quarantine(c cid.Cid, l index.Location, cause error) error {
	ctx := context.Background() // the block is corrupt even if the caller has given up
	mh := string(c.Hash())
	now, held, lookupErr := s.index().Lookup(mh)
	if lookupErr != nil {
		return fmt.Errorf("get %s: %w", c, lookupErr)
	}
	if !held || now != l {
		return segment.ErrGone
	}
	err := &CorruptError{Cid: c, Segment: s.segs.Path(l.Segment), Offset: l.Offset, Cause: cause}
	if s.readOnly {
		return err
	}
	if keepErr := s.saveCorrupt(mh, l); keepErr != nil {
		s.opts.Logger.Warn("cannot save a corrupt block in quarantine", "cid", c, "err", keepErr)
	}
	s.cache.remove(mh)
	if dropErr := s.committer.submit(ctx, &request{changes: []index.Change{{Multihash: mh, From: &l}}}); dropErr != nil {
		s.opts.Logger.Error("cannot remove a corrupt block from the index", "cid", c, "err", dropErr)
	}
	s.corrupt.Add(1)
	s.opts.Logger.Error("block is corrupt", "cid", c, "segment", err.Segment, "offset", l.Offset, "cause", cause)
	s.opts.OnCorrupt(c, err)
	return err
}

// lost is quarantine for a block whose segment is gone.
func (s *Store) lost(c cid.Cid, cause error) error {
	l, held, err := s.index().Lookup(string(c.Hash()))
	if err != nil {
		return fmt.Errorf("get %s: %w", c, err)
	}
	if !held {
		return &block.NotFoundError{Cid: c}
	}
	return s.quarantine(c, l, cause)
}

func (s *Store) saveCorrupt(mh string, l index.Location) error {
	entries, err := os.ReadDir(s.quarantineDir())
	if err != nil {
		return err
	}
	if len(entries) >= quarantineFilesMax {
		return fmt.Errorf("quarantine is full (%d sections)", len(entries))
	}
	if err := s.checkSpace(l.SectionSize(), false); err != nil {
		return err
	}
	bad := make([]byte, l.SectionSize())
	n, err := s.segs.ReadAt(l.Segment, bad, l.Offset)
	if err != nil && err != io.EOF {
		return err
	}
	name := fmt.Sprintf("%s.%d-%d", hex.EncodeToString([]byte(mh)), l.Segment, l.Offset)
	return os.WriteFile(filepath.Join(s.quarantineDir(), name), bad[:n], 0o600)
}

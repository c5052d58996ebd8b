package disk_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/blockstore/storetest"
)

// patience is a context that ends when it has been asked so often.
type patience struct {
	context.Context
	left atomic.Int64
}

func (p *patience) Err() error {
	if p.left.Add(-1) < 0 {
		return context.Canceled
	}
	return nil
}

// A rebuild can be interrupted, and the next one reads only what the first has not. What is no good
// of the unfinished index costs time, and nothing else.
func TestRebuildGoesOn(t *testing.T) {
	bs := storetest.NewBlocks(t, 50, 300)
	closed := t.TempDir()
	s := open(t, closed, disk.Options{SegmentSizeMax: 4000})
	put(t, s, bs...)
	mustClose(t, s)
	if err := os.RemoveAll(filepath.Join(closed, "index")); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		change func(dir string) error
		blocks int64
	}{
		"as it was":         {func(string) error { return nil }, 50},
		"the first is bad":  {func(dir string) error { return flipFirst(filepath.Join(dir, "segments")) }, 50}, // nobody has looked again
		"index overwritten": {func(dir string) error { return overwrite(dir, "index/new/MANIFEST") }, 50},
		"index incomplete":  {func(dir string) error { return remove(dir, "index/new/*.sst") }, 50},
		"all begins anew": {func(dir string) error {
			return errors.Join(flipFirst(filepath.Join(dir, "segments")), os.RemoveAll(filepath.Join(dir, "index/new")))
		}, 49},
	} {
		t.Run(name, func(t *testing.T) {
			dir := image(t, closed)
			ctx := &patience{Context: t.Context()}
			ctx.left.Store(35) // some segments
			if s, err := disk.OpenContext(ctx, dir, disk.Options{}); !errors.Is(err, context.Canceled) {
				if err == nil {
					s.Close()
				}
				t.Fatalf("got %v", err)
			}
			if err := c.change(dir); err != nil {
				t.Fatal(err)
			}
			s := open(t, dir, disk.Options{})
			defer mustClose(t, s)
			if got := s.Stats().Blocks; got != c.blocks {
				t.Errorf("%d blocks, want %d", got, c.blocks)
			}
			if _, err := os.Stat(filepath.Join(dir, "index/new")); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("the unfinished index is still there: %v", err)
			}
		})
	}
}

// flipFirst changes the last byte of the first segment.
func flipFirst(dir string) error {
	all, err := filepath.Glob(filepath.Join(dir, "*.car"))
	if err != nil {
		return err
	}
	data, err := os.ReadFile(all[0])
	if err != nil {
		return err
	}
	data[len(data)-1] ^= 1
	return os.WriteFile(all[0], data, 0o600)
}

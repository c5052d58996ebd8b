package backup

import (
	"context"
	"hash"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

// scrubSizeMax is roughly how many bytes of unsuspicious segments a run reads again: a few seconds on a hard
// disk, and 180 GiB in a year of daily runs.
const scrubSizeMax = 512 << 20

// checks lets a Folder notice its own decay.
type checks struct {
	Key      uint32           `json:"key"` // CRC-32C
	Segments map[string]check `json:"segments"`
}

// check describes a segment's file as it was written.
type check struct {
	Sum      uint32    `json:"sum"`      // CRC-32C
	Modified time.Time `json:"modified"` // in the backup
	Checked  time.Time `json:"checked"`
}

func newSum() hash.Hash32 { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) }

func sumOf(data []byte) uint32 {
	sum := newSum()
	sum.Write(data)
	return sum.Sum32()
}

// scrub finds out which of the listed segments the folder has. It reads those that were never checked or have
// been touched, all if the backup is suspect, and of the others the ones that were checked longest ago.
func (f *Folder) scrub(list []Segment) {
	f.checks = readJSON[checks](f.path(repo.BackupChecks))
	slices.SortStableFunc(list, func(a, b Segment) int {
		return f.checks.Segments[a.Name].Checked.Compare(f.checks.Segments[b.Name].Checked)
	})
	good, all, read := make(map[string]check), exists(f.path(repo.BackupSuspect)), int64(0)
	for _, s := range list {
		path := f.path(repo.SegmentsFolder, s.Name)
		info, err := os.Stat(path)
		if err != nil || info.Size() != s.Size {
			continue
		}
		c, known := f.checks.Segments[s.Name]
		if all || !known || !c.Modified.Equal(info.ModTime()) || read < scrubSizeMax {
			read += s.Size
			sum, err := sumFile(path)
			if err != nil || (known && sum != c.Sum) || (!known && !isClean(path)) {
				continue
			}
			c = check{Sum: sum, Modified: info.ModTime(), Checked: time.Now()}
		}
		good[s.Name], f.have = c, append(f.have, s)
	}
	f.checks.Segments = good
}

func sumFile(path string) (uint32, error) {
	file, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	sum := newSum()
	_, err = io.Copy(sum, file)
	return sum.Sum32(), err
}

// isClean reports whether a segment holds nothing but good blocks.
func isClean(path string) bool {
	res, err := disk.Salvage(context.Background(), path, func(block.Block) error { return nil })
	return err == nil && res.BadBytes == 0
}

package doctor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/download"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/retain"
)

// Disk is what the checks read of a *disk.Store.
type Disk interface {
	Stats() disk.Stats
	Writable() error
	Shortage(need int64) int64
}

// Keeper is what the checks read of a *retain.Keeper.
type Keeper interface {
	Roots(context.Context) ([]retain.Root, error)
	Writable() error
	Evictable(context.Context) (int64, error)
	StoredBelow(context.Context, cid.Cid) (int64, error)
}

// Downloads lists the unfinished downloads.
type Downloads interface {
	List(context.Context) ([]download.Download, error)
}

const (
	// diskLow is how many free bytes are few: a large file more, and the disk is full.
	diskLow = 2 << 30
	// limitLowShare is the part of storage_max, one byte in so many, that is little to have left.
	limitLowShare = 10
	// writeMin is the size of one chunk, in bytes: a store that cannot take it is full.
	writeMin = 1 << 20
	// measureTime bounds each measuring that follows roots.
	measureTime = 5 * time.Second
)

const (
	freeDisk     = "free some space; p2pnode gc removes what is not pinned"
	freeFullDisk = "free some space on the disk, or unpin what is not needed (p2pnode pin ls, p2pnode shares ls) and run p2pnode gc"
	raiseLimit   = "unpin what is not needed (p2pnode pin ls, p2pnode shares ls), or raise the limit with p2pnode config set storage_max and restart the daemon"
)

// checkDisk reports whether the repo takes new blocks, and which of disk and storage_max is in the way.
func (d *Doctor) checkDisk(ctx context.Context) Finding {
	if d.Disk == nil {
		return Finding{State: OK, Found: "blocks are not on a disk of this node's"}
	}
	if d.ReadOnly {
		return Finding{State: Warning, Found: "the repo is on a read-only file system, and takes nothing new", Do: "mount it for writing"}
	}
	if err := d.Disk.Writable(); err != nil {
		return Finding{State: Problem, Found: fmt.Sprintf("the repo takes nothing new: %v", err), Do: freeDisk}
	}
	err := d.Keeper.Writable()
	if errors.Is(err, disk.ErrBroken) {
		return Finding{State: Problem, Found: fmt.Sprintf("the repo takes nothing new: %v", err), Do: "check the disk, restart the daemon and run p2pnode verify"}
	}
	f := d.checkRoom(ctx, errors.Is(err, disk.ErrFull))
	if f.State != OK {
		d.addDownloads(ctx, &f)
	}
	return f
}

// addDownloads names the unfinished downloads, which take space and are in no list of pins.
func (d *Doctor) addDownloads(ctx context.Context, f *Finding) {
	ctx, cancel := context.WithTimeout(ctx, measureTime)
	defer cancel()
	list, err := d.Downloads.List(ctx)
	if err != nil || len(list) == 0 {
		return
	}
	var sum int64
	for _, x := range list {
		bytes, _ := d.Keeper.StoredBelow(ctx, x.Cid) // a partial sum is still a hint
		sum += bytes
	}
	f.Found += fmt.Sprintf("; unfinished downloads: %d, with about %s", len(list), size(sum))
	f.Do = "give up unfinished downloads (p2pnode downloads ls, p2pnode downloads rm), or " + f.Do
}

// checkRoom reports on the free space. refused means that the last write found none.
func (d *Doctor) checkRoom(ctx context.Context, refused bool) Finding {
	s := d.Disk.Stats()
	limited := s.SizeMax > 0 && (s.FreeBytes < 0 || s.SizeMax-s.TakenBytes < s.FreeBytes) // the limit comes before the disk's end
	switch level := d.level(ctx, s, limited, refused); {
	case level == full && limited:
		return Finding{State: Problem, Found: "the storage limit is reached, and nothing can be added: " + used(s), Do: raiseLimit}
	case level == nearlyFull && limited:
		return Finding{State: Warning, Found: "the storage limit is nearly reached: " + used(s), Do: raiseLimit}
	case level == full && s.FreeBytes >= diskLow:
		return Finding{State: Problem, Found: "the disk quota is reached, and nothing can be added", Do: freeFullDisk}
	case level == full:
		return Finding{State: Problem, Found: "the disk is full, and nothing can be added", Do: freeFullDisk}
	}
	f := Finding{State: OK, Found: fmt.Sprintf("%.1f GB are free", float64(s.FreeBytes)/1e9)}
	if s.FreeBytes < 0 {
		f.Found = "the repo can be written to"
	} else if s.FreeBytes < diskLow {
		f.State, f.Do = Warning, freeDisk
	}
	if s.SizeMax > 0 {
		f.Found += "; " + used(s)
	}
	return f
}

// level is how full a store is with blocks that eviction may not remove. A cache that fills it does not count.
type level int

const (
	roomy level = iota
	nearlyFull
	full
)

// level measures the store. A node that has just started has refused no write yet, so the
// numbers alone decide where they suffice.
func (d *Doctor) level(ctx context.Context, s disk.Stats, limited, refused bool) level {
	left, low := s.FreeBytes, int64(writeMin)
	if limited {
		left, low = max(0, s.SizeMax-s.TakenBytes), min(s.SizeMax/limitLowShare, diskLow)
	}
	if !refused && (left < 0 || left >= diskLow) {
		return roomy // Shortage would probe the disk for a quota
	}
	short := d.Disk.Shortage(low)
	if !refused && short == 0 {
		return roomy
	}
	ctx, cancel := context.WithTimeout(ctx, measureTime)
	defer cancel()
	free, err := d.Keeper.Evictable(ctx)
	free += s.DeadBytes
	switch {
	case err != nil && refused:
		return full
	case err != nil:
		return nearlyFull
	case free < writeMin && (refused || d.Disk.Shortage(writeMin) > 0):
		return full
	case free < short:
		return nearlyFull
	}
	return roomy
}

func used(s disk.Stats) string {
	return fmt.Sprintf("%s are used of a storage_max of %s, part of which is a reserve", size(s.TakenBytes), size(s.SizeMax))
}

func size(bytes int64) string {
	if bytes < 1e9 {
		return fmt.Sprintf("%.0f MB", float64(bytes)/1e6)
	}
	return fmt.Sprintf("%.1f GB", float64(bytes)/1e9)
}

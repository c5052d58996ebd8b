package doctor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/node/internal/store/download"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/blockstore/index"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// Disk is the part of a *disk.Store that the checks read.
type Disk interface {
	Stats() disk.Stats
	Writable() error
	Shortage(need int64) int64
	FrozenSince() (time.Time, bool)
}

// Collector is the part of a *retain.Collector that the checks read.
type Collector interface {
	Roots(context.Context) ([]retain.Root, error)
	Absent(context.Context) ([]retain.Root, error)
	Writable() error
	Evictable(context.Context) (int64, error)
	StoredBelow(context.Context, cid.Cid) (int64, error)
}

// Downloads lists the unfinished downloads.
type Downloads interface {
	List(context.Context) ([]download.Download, error)
}

const (
	// diskLow is the free space, in bytes, that one large file could fill.
	diskLow = 2 << 30
	// limitLowShare makes less than a tenth of storage_max count as low.
	limitLowShare = 10
	// writeMin is the size of one chunk, in bytes: a store that cannot take it is full.
	writeMin = 1 << 20
	// folderSpaceMin is the free space, in bytes, that a database needs for a write.
	folderSpaceMin = index.UpdateSpaceMin
	// measureTime bounds each measurement that walks the roots.
	measureTime = 5 * time.Second
)

const (
	unpin        = "remove pins or shares (p2pnode pin rm CID, p2pnode shares rm CID)"
	freeDisk     = "free some space on the disk; p2pnode gc removes unpinned blocks"
	freeFullDisk = "free some space on the disk, or " + unpin + " and run p2pnode gc"
	raiseLimit   = unpin + ", or run p2pnode config set storage_max SIZE and restart the daemon"
)

// checkStall reports a write that hangs.
func (d *Doctor) checkStall() Finding {
	if d.Stalled == nil {
		return ok("the node has no block store on disk")
	}
	if err := d.Stalled(); err != nil {
		return problem(err.Error(), "check the disk, its mount and the kernel's log; the node continues by itself once the disk responds")
	}
	return ok("no write is stalled")
}

// checkDisk reports whether the repo accepts new blocks, and whether the disk or storage_max limits it.
func (d *Doctor) checkDisk(ctx context.Context) Finding {
	if d.Disk == nil {
		return ok("the node has no block store on disk")
	}
	if d.ReadOnly {
		return warning("the repo is on a read-only file system: content can be read, but not added", "remount it read-write, or use another repo: p2pnode --repo DIR init")
	}
	if dir := d.fullFolder(); dir != "" {
		return problem("the disk of "+dir+" is full, so nothing can be added", "free some space on that disk; p2pnode gc frees none there")
	}
	if err := d.Disk.Writable(); err != nil {
		return problem("the repo is not writable: "+err.Error(), freeDisk)
	}
	err := d.Collector.Writable()
	if errors.Is(err, disk.ErrBroken) {
		return problem("the repo is not writable: "+err.Error(), "check the disk, restart the daemon and run p2pnode verify")
	}
	return d.withDownloads(ctx, d.checkRoom(ctx, errors.Is(err, disk.ErrFull)))
}

// fullFolder returns a folder whose disk is full although that of the segments is not, or "".
func (d *Doctor) fullFolder() string {
	if d.Disk.Stats().FreeBytes < index.SpaceMin {
		return ""
	}
	for _, dir := range d.Folders {
		if errors.Is(volume.CheckSpace(dir, folderSpaceMin), volume.ErrFull) {
			return dir
		}
	}
	return ""
}

// checkRoots reports the roots whose content is gone altogether, as with a disk that is lost or was replaced.
func (d *Doctor) checkRoots(ctx context.Context) Finding {
	ctx, cancel := context.WithTimeout(ctx, measureTime)
	defer cancel()
	absent, _ := d.Collector.Absent(ctx) // verify reports damaged roots
	if len(absent) == 0 {
		return ok("every root is stored")
	}
	return problem(fmt.Sprintf("the blocks of %s are missing, such as those of the %s %s", count(len(absent), "root"), absent[0].Kind, absent[0].Cid),
		"mount the disk of the folder blocks and restart, or restore a backup (p2pnode restore DIR), or fetch them (p2pnode pin add CID); p2pnode verify lists all")
}

// checkBackup reports a running backup. A slow one cannot be told from one whose reader hangs.
func (d *Doctor) checkBackup() Finding {
	if d.Disk == nil {
		return ok("the node has no block store on disk")
	}
	since, running := d.Disk.FrozenSince()
	if !running {
		return ok("no backup is running")
	}
	return warning(fmt.Sprintf("a backup has been running for %s; until it ends, no space is freed and no other backup runs", time.Since(since).Round(time.Second)),
		"wait for it; if it hangs, end its process and run p2pnode gc")
}

// withDownloads adds the unfinished downloads to a finding of low space: they take space, and no pin lists them.
func (d *Doctor) withDownloads(ctx context.Context, f Finding) Finding {
	if f.State == OK {
		return f
	}
	ctx, cancel := context.WithTimeout(ctx, measureTime)
	defer cancel()
	list, err := d.Downloads.List(ctx)
	if err != nil || len(list) == 0 {
		return f
	}
	var sum int64
	for _, x := range list {
		bytes, _ := d.Collector.StoredBelow(ctx, x.Cid) // a partial sum is still a hint
		sum += bytes
	}
	rate := warning
	if f.State == Problem {
		rate = problem
	}
	return rate(fmt.Sprintf("%s; about %s in %s", f.Found, size(sum), count(len(list), "unfinished download")),
		"abandon unfinished downloads (p2pnode downloads ls, p2pnode downloads rm CID), or "+f.Do)
}

// checkRoom reports on the free space. refused means that the last write found none.
func (d *Doctor) checkRoom(ctx context.Context, refused bool) Finding {
	s := d.Disk.Stats()
	limited := s.SizeMax > 0 && (s.FreeBytes < 0 || s.SizeMax-s.TakenBytes < s.FreeBytes) // the limit comes before the disk's end
	switch level := d.level(ctx, s, limited, refused); {
	case level == full && limited:
		return problem("the storage limit is reached, so nothing can be added: "+used(s), raiseLimit)
	case level == nearlyFull && limited:
		return warning("the storage limit is nearly reached: "+used(s), raiseLimit)
	case level == full && s.FreeBytes >= diskLow:
		return problem("the disk quota is reached, so nothing can be added", freeFullDisk)
	case level == full:
		return problem("the disk is full, so nothing can be added", freeFullDisk)
	}
	usage := ""
	if s.SizeMax > 0 {
		usage = "; " + used(s)
	}
	switch {
	case s.FreeBytes < 0:
		return ok("the repo is writable" + usage)
	case s.FreeBytes < diskLow:
		return warning("only "+size(s.FreeBytes)+" free"+usage, freeDisk)
	}
	return ok(size(s.FreeBytes) + " free" + usage)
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
	free, err := d.Collector.Evictable(ctx)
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
	return fmt.Sprintf("%s used of a storage_max of %s, which includes a reserve", size(s.TakenBytes), size(s.SizeMax))
}

package repo

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/p2pnode/p2pnode/internal/fsio/mount"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/node/internal/store/statedb"
)

const (
	// ballastName is a file in a state's folder on a disk of its own, which is removed when that disk is full.
	ballastName = "ballast"
	// ballastSize, in bytes, lets ordinary writes go on for a while.
	ballastSize = statedb.SpaceReserve + statedb.MemTableSize
	// removalSizeMax bounds the bytes that a removal writes beside its deletions: a summary, or a tombstone.
	removalSizeMax = 4 << 10
)

// spaceFor returns the free space in bytes that a commit asks for: that of its log and of the table that is made of it,
// and a reserve. A commit without room fails before it has touched the disk, which leaves nothing in doubt. A removal
// may use the reserve, so that it still works after other writes have stopped.
func spaceFor(changes []statedb.Change) (own, reserve int64) {
	own = 2 * statedb.Size(changes)

	var written int
	for _, c := range changes {
		written += len(c.Value)
	}
	deletes := slices.ContainsFunc(changes, func(c statedb.Change) bool { return c.Delete })
	if written == 0 || (deletes && written <= removalSizeMax) {
		return own, statedb.SpaceMin
	}
	return own, statedb.SpaceReserve
}

// room finds free space on the disk of a state.
type room struct {
	dir      string
	makeRoom func(need int64) error // on the block store's disk
}

// check returns volume.ErrFull unless need bytes are free, if necessary by giving up a ballast.
func (r *room) check(need int64) error {
	err := volume.CheckSpace(r.dir, need)
	if !errors.Is(err, volume.ErrFull) {
		return err
	}

	released := outfile.Remove(filepath.Join(r.dir, ballastName)) == nil
	if !released && r.makeRoom(need) != nil {
		return err
	}
	return volume.CheckSpace(r.dir, need)
}

// keepBallast reserves space if the state lies elsewhere than the block store, whose own ballast is then of no use.
func (r *room) keepBallast(blocks string) {
	path := filepath.Join(r.dir, ballastName)
	isApart := isLink(r.dir) || mount.IsPoint(r.dir) || isLink(blocks) || mount.IsPoint(blocks)
	isMissing := !exists(path) || volume.IsHollow(path)
	if isApart && isMissing && volume.CheckSpace(r.dir, 2*ballastSize) == nil {
		_ = volume.Reserve(path, ballastSize) // the next start tries again
	}
}

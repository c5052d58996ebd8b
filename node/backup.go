package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/p2pnode/p2pnode/internal/backup"
	"github.com/p2pnode/p2pnode/internal/repo"
)

// Errors of backups.
var (
	// ErrNoFolder means that a node has no repo that could be copied.
	ErrNoFolder = errors.New("the node has no repo on disk")
	// ErrNoBackup means a folder that holds something else than a backup.
	ErrNoBackup = backup.ErrNoBackup
	// ErrSourceDamaged means that the repo that was backed up has damaged or missing blocks, roots or documents.
	// A BackupFolder keeps the good copies that it had.
	ErrSourceDamaged = backup.ErrDamaged
	// ErrBackupAhead means that the repo's state was emptied or rolled back since the backup, which stays as it was.
	// After a Restore from the backup it can be continued.
	ErrBackupAhead = backup.ErrAhead
)

// SavedSegment is a file of blocks as a backup has it.
type SavedSegment struct {
	Name     string    `json:"name"`
	Size     int64     `json:"size"`     // bytes
	Modified time.Time `json:"modified"` // in the repo
	// Unchecked asks a backup not to read the repo's file. That is faster, and overlooks decay in it.
	Unchecked bool `json:"unchecked,omitempty"`
}

// Backup writes a copy of the repo to w as a tar, while the node goes on: all blocks, and roots, documents and settings
// as they are at one moment. Unpacked, it is a repo. The segments in have, which an earlier backup holds, are left out.
// Nothing is compacted meanwhile.
//
// All blocks are hashed, also those in have. After ErrSourceDamaged the tar is whole all the same.
func (n *Node) Backup(ctx context.Context, w io.Writer, have []SavedSegment) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return fmt.Errorf("back up: %w", err)
	}
	defer call.End(&err)
	state, ok := n.state.(*repo.State)
	if n.disk == nil || !ok {
		return fmt.Errorf("back up: %w", ErrNoFolder)
	}
	segments := make([]backup.Segment, len(have))
	for i, s := range have {
		segments[i] = backup.Segment(s)
	}
	source := backup.Source{Dir: n.dir, ReadOnly: n.readOnly, Disk: n.disk, State: state, Keeper: n.keeper}
	if err := source.Write(ctx, w, segments); err != nil {
		return fmt.Errorf("back up: %w", err)
	}
	return nil
}

// IsBackup reports whether dir is a backup. Open makes a repo of it for good, unless Options.ReadOnly is set.
func IsBackup(dir string) bool { return repo.IsBackup(dir) }

// reportBackupDecay has the next run into a backup repair the bad bytes that opening it has met.
func (n *Node) reportBackupDecay() {
	if n.readOnly && repo.IsBackup(n.dir) && n.disk.Stats().BadBytes > 0 {
		_ = backup.Suspect(n.dir) // on a read-only disk the runs find them in time by themselves
	}
}

// hideStrays keeps an interrupted backup that was opened as a repo from serving private blocks.
func (n *Node) hideStrays(ctx context.Context) error {
	if n.disk == nil {
		return nil
	}
	return backup.HideStrays(ctx, n.dir, n.keeper, n.access, n.takesWrites())
}

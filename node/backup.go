package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/p2pnode/p2pnode/node/internal/backup"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

// Errors of backups.
var (
	// ErrNoFolder means that the node has no repo on disk to back up.
	ErrNoFolder = errors.New("the node has no repo on disk")
	// ErrNoBackup means a non-empty folder that holds no backup.
	ErrNoBackup = backup.ErrNoBackup
	// ErrSourceDamaged means that the source repo has damaged or missing blocks, roots or documents. A BackupFolder
	// keeps its earlier good copies.
	ErrSourceDamaged = backup.ErrDamaged
	// ErrBackupAhead means that the repo's state was emptied or rolled back after the backup, which is left
	// unchanged. Backups can continue after a Restore from it.
	ErrBackupAhead = backup.ErrAhead
)

// SavedSegment describes a segment file in a backup.
type SavedSegment struct {
	Name     string    `json:"name"`
	Size     int64     `json:"size"`     // bytes
	Modified time.Time `json:"modified"` // in the repo
	// Unchecked skips reading the repo's file, which is faster but misses corruption.
	Unchecked bool `json:"unchecked,omitempty"`
}

// Backup writes the running repo to w as a tar: all blocks, and a snapshot of roots, documents, denylists, settings and keys, Options.PSK
// among them. The unpacked tar is a repo. The segments in have, which an earlier backup holds, are omitted. Compaction pauses
// meanwhile.
//
// Of in-place content it holds the references, not the files. All blocks are verified, including those in have. The tar is complete even after ErrSourceDamaged.
//
// It first fetches the attachments that the node lacks. If one that a document shows stays missing, the tar has all the rest, and
// the error is [ErrAttachmentsMissing].
func (n *Node) Backup(ctx context.Context, w io.Writer, have []SavedSegment) error {
	_ = n.flushMFS(ctx)
	return n.do(ctx, "back up", func(ctx context.Context) error {
		state, ok := n.state.(*repo.State)
		if n.disk == nil || !ok {
			return ErrNoFolder
		}
		segments := make([]backup.Segment, len(have))
		for i, s := range have {
			segments[i] = backup.Segment(s)
		}
		denylists, err := n.denylists.Files()
		if err != nil {
			return err
		}

		var missing []MissingAttachment
		if docs, err := n.Docs(); err == nil { // otherwise the node has no documents, or Write reports their damage
			n.gatherAttachments(ctx, docs.Docs()...)
			missing = n.listMissing(ctx, docs.Docs()...)
		}

		source := backup.Source{Dir: n.dir, ReadOnly: n.readOnly, Disk: n.disk, State: state, Collector: n.collector,
			Denylists: denylists, PSK: n.confinement.psk}
		if err := source.Write(ctx, w, segments); err != nil {
			return err
		}
		return missingError(missing)
	})
}

// IsBackup reports whether dir is a backup. Open permanently turns it into a repo, unless Options.ReadOnly is set.
func IsBackup(dir string) bool { return repo.IsBackup(dir) }

// reportBackupDecay marks a backup as suspect if opening it has met bad bytes, so that its next run repairs
// them.
func (n *Node) reportBackupDecay() {
	if n.readOnly && repo.IsBackup(n.dir) && n.disk.Stats().BadBytes > 0 {
		_ = backup.Suspect(n.dir) // on a read-only disk the runs find them in time by themselves
	}
}

// distrustMixed keeps an interrupted backup, or a repo that was copied over another, from serving private blocks. Its
// state cannot know of later shares, nor of later withdrawals.
func (n *Node) distrustMixed(ctx context.Context) error {
	if n.disk == nil || !n.folder.Mixed() {
		return nil
	}

	paused, err := n.shares.PauseAll(ctx, n.takesWrites())
	if err != nil {
		return fmt.Errorf("pause the tickets of a repo that was copied over another: %w", err)
	}
	if paused > 0 {
		n.log.Warn("this repo was copied over another, so its tickets are paused; end the withdrawn ones with p2pnode shares rm, "+
			"and then run p2pnode shares resume --all", "shares", paused)
	}
	return backup.HideStrays(ctx, n.folder, n.collector, n.access, n.takesWrites()) // last, since it ends Mixed
}

package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/p2pnode/p2pnode/crdt/replica"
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
// Either way its tickets are paused, as after Restore.
func IsBackup(dir string) bool { return repo.IsBackup(dir) }

// reportBackupDecay marks a backup as suspect if opening it has met bad bytes, so that its next run repairs
// them.
func (n *Node) reportBackupDecay() {
	if n.readOnly && repo.IsBackup(n.dir) && n.disk.Stats().BadBytes > 0 {
		_ = backup.Suspect(n.dir) // on a read-only disk the runs find them in time by themselves
	}
}

// distrustOutdated treats a backup, an older copy, or a repo that was copied over another, as Restore does: its state cannot
// know of later withdrawals and removals. A mixed one cannot know which of its blocks are private either.
func (n *Node) distrustOutdated(ctx context.Context) error {
	if n.folder == nil {
		return nil
	}
	missed, err := n.shares.MissedWithdrawal(ctx)
	if err != nil {
		return fmt.Errorf("check whether the repo is an older copy: %w", err)
	}
	if missed == "" && !n.folder.Mixed() && !n.folder.WasBackup() && !repo.IsBackup(n.dir) {
		return nil
	}

	save := n.takesWrites()
	if save {
		if err := replica.NoteRestored(ctx, n.state); err != nil {
			return err
		}
	}
	paused, err := n.shares.PauseAll(ctx, save)
	if err == nil && save && missed != "" {
		err = n.shares.NoteHeard(ctx, missed)
	}
	if err != nil {
		return fmt.Errorf("pause the tickets of a backup or copy: %w", err)
	}
	if paused > 0 && !n.readOnly { // those commands would turn a backup that is only read into a repo
		n.log.Warn("this repo stems from a backup or an older copy, so its tickets are paused; end the withdrawn ones with "+
			"p2pnode shares rm, and then run p2pnode shares resume --all", "shares", paused)
	}

	if n.disk == nil || !n.folder.Mixed() {
		return nil
	}
	return backup.HideStrays(ctx, n.folder, n.collector, n.access, save) // last, since it ends Mixed
}

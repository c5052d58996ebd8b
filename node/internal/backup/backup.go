// Package backup implements backup and restore. Source writes a running repo as a tar, Folder keeps an incremental
// backup from such tars, and Target restores backups, damaged repos and CAR files into a repo.
//
// The roots come from retain.Collector, so every kind of root is covered. Read source.go first, which writes the tar,
// then folder.go and update.go, which take it in. A restore starts in restore.go.
//
// Invariant: a Folder holds a complete backup at all times. A run removes no block that a root of the source needs,
// and no root or document that the source has lost rather than deleted.
//
// The tar holds, in this order:
//
//	backup.json          the list of all segments
//	key
//	backup.origin        see origin
//	denylists/**         before the blocks that they deny
//	blocks/segments/*    those that the folder lacks
//	state/*, state.mark
//	backup.report        see report
//	config.toml          and the other loose files: see isLoose
//	configured-swarm.key the key of a private network that those lack: see settings.go
//	blocks/VERSION
//	version              last, so it marks a complete tar
//
// A stored tar from before format 3 has a state in badger, no denylists, and no loose file but config.toml. The oldest
// also lack the origin, the mark and the report. A Folder drops the report, and adds:
//
//	backup.checks        see checks
//	backup.mixed         empty; see HideStrays
//	backup.suspect       empty; damage was seen, so the next run reads all segments
package backup

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/ipfs/go-cid"
)

// Errors that callers branch on.
var (
	// ErrNoBackup means a folder that holds something else than a backup.
	ErrNoBackup = errors.New("the folder is not empty, and holds no backup")
	// ErrDamaged means that the repo that was backed up is damaged.
	ErrDamaged = errors.New("the repo is damaged")
	// ErrAhead means that a backup has changes that its repo has lost.
	ErrAhead = errors.New("the backup is newer than the repo, whose state was emptied or rolled back")
)

const (
	// listSizeMax bounds each JSON file in bytes: enough for a million roots.
	listSizeMax = 128 << 20
	// fileSizeMax bounds the key, the settings and the versions in bytes.
	fileSizeMax = 1 << 20
)

// ErrAttachmentsMissing is the verdict of a source whose stream is whole, but lacks attachments.
var ErrAttachmentsMissing = errors.New("the copy lacks attachments that this node does not have")

// Segment is a file of blocks as the source lists it.
type Segment struct {
	Name     string    `json:"name"`
	Size     int64     `json:"size"`     // bytes
	Modified time.Time `json:"modified"` // in the repo
	// Unchecked asks a backup not to read the repo's file. That is faster, and overlooks decay in it.
	Unchecked bool `json:"unchecked,omitempty"`
}

func (s Segment) equal(other Segment) bool {
	return s.Name == other.Name && s.Size == other.Size && s.Modified.Equal(other.Modified)
}

// origin describes the state in a backup. It comes early, so that a Folder can refuse it before any change.
type origin struct {
	History    history `json:"history"`
	Unreadable string  `json:"unreadable,omitempty"` // why roots or documents may be missing
}

// report lists the roots and the damage that the source has found while copying.
type report struct {
	Whole   []cid.Cid `json:"whole"`   // roots
	Partial []cid.Cid `json:"partial"` // roots that may lack blocks, and damaged blocks
	// Complete means that the segments hold all blocks below the whole roots.
	Complete bool     `json:"complete"`
	Blocks   int      `json:"blocks"`         // damaged or missing
	Docs     []string `json:"docs,omitempty"` // IDs of damaged documents
	// MoreRoots means that the state has roots that the lists lack.
	MoreRoots bool `json:"more_roots,omitempty"`
}

// damage returns ErrDamaged with the reasons, or nil if there is none.
func damage(o origin, blocks, docs int) error {
	var reasons []string
	if o.Unreadable != "" {
		reasons = append(reasons, o.Unreadable)
	}
	if blocks > 0 {
		reasons = append(reasons, fmt.Sprintf("damaged or missing blocks: %d", blocks))
	}
	if docs > 0 {
		reasons = append(reasons, fmt.Sprintf("damaged documents: %d", docs))
	}
	if len(reasons) == 0 {
		return nil
	}
	return fmt.Errorf("%w (%s)", ErrDamaged, strings.Join(reasons, "; "))
}

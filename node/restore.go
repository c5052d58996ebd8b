package node

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/internal/backup"
	"github.com/p2pnode/p2pnode/internal/pin"
)

// ErrArchiveDamaged means that a tar is cut off or damaged. Restore has brought back its readable part.
var ErrArchiveDamaged = backup.ErrArchive

// RestoreOptions says what to restore besides content, and where to report.
type RestoreOptions struct {
	// Pinned, if not nil, is called for every pin that was made.
	Pinned func(Pin)
	// Note, if not nil, is called with a sentence about each thing that was renamed, incomplete or skipped.
	Note func(string)
	// Key replaces the repo's private key, from the next Open on. The former one is kept beside it.
	Key bool
	// Settings replaces config.toml in the same way, and adds the peers that were banned or allowed.
	Settings bool
}

// RestoreResult counts what Restore has brought back.
type RestoreResult struct {
	Blocks     int64 `json:"blocks"`     // good ones that were found, garbage among them
	Bytes      int64 `json:"bytes"`      // of them
	BadBytes   int64 `json:"bad_bytes"`  // that are no good block
	Pins       int   `json:"pins"`       // that were made
	PinsKnown  bool  `json:"pins_known"` // the old roots were all there; else all that nothing links to is pinned
	Incomplete int   `json:"incomplete"` // roots of which something is missing; what is whole below them is pinned
	Roots      int   `json:"roots"`      // of other kinds than pins, such as shares
	Docs       int   `json:"docs"`       // that were added or merged
	Private    int   `json:"private"`    // of the pins, which are neither announced nor served
	Skipped    int   `json:"skipped"`    // documents or kinds of roots that stayed behind
}

// Restore brings back the content of other repos, which need not open any more: blocks, documents, and every root
// with its name and audience. A path is that of a repo or backup, of a tar or tar.gz of one, of a CAR file or of a
// folder with such files. It changes nothing there, and fails with fs.ErrNotExist for a path that holds nothing.
//
// As far as the old roots cannot be read, everything that no other block links to gets a private pin, so that
// no collection takes it and no peer learns of it.
func (n *Node) Restore(ctx context.Context, paths []string, o RestoreOptions) (_ RestoreResult, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return RestoreResult{}, fmt.Errorf("restore: %w", err)
	}
	defer call.End(&err)
	if n.readOnly {
		return RestoreResult{}, fmt.Errorf("restore: %w", ErrReadOnly)
	}
	if err := n.upgrade(); err != nil { // the blocks are private until a public root reaches them
		return RestoreResult{}, fmt.Errorf("restore: %w", err)
	}
	target := backup.Target{Dir: n.dir, State: n.state, Keeper: n.keeper, Labels: n.access, Pins: n.pins, Docs: n.docs,
		Provide: n.provide, Receive: n.holders.Restore}
	res, err := target.Restore(ctx, paths, backup.Options{
		Key: o.Key, Settings: o.Settings,
		Pinned: func(p pin.Pin) {
			if o.Pinned != nil {
				call.Aside(func() { o.Pinned(Pin(p)) })
			}
		},
		Note: func(text string) {
			if o.Note == nil {
				n.log.Warn("restore", "note", text)
				return
			}
			call.Aside(func() { o.Note(text) })
		},
	})
	if err != nil {
		return RestoreResult(res), fmt.Errorf("restore: %w", exportLocked(err))
	}
	return RestoreResult(res), nil
}

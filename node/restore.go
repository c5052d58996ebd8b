package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/node/internal/backup"
	"github.com/p2pnode/p2pnode/node/internal/store/pin"
	"github.com/p2pnode/p2pnode/node/internal/web/weblink"
)

// ErrArchiveDamaged means that a tar is truncated or damaged. Its readable part was restored.
var ErrArchiveDamaged = backup.ErrArchive

// RestoreOptions configure Restore.
type RestoreOptions struct {
	// Pinned, if not nil, is called for every pin created.
	Pinned func(Pin)
	// Note, if not nil, receives a sentence for each renamed, incomplete or skipped item.
	Note func(string)
	// Key replaces the repo's private key from the next Open on. The previous key is kept beside it.
	Key bool
	// Settings replaces config.toml likewise, and adds the allowed peers. Banned peers always return.
	Settings bool
	// Adopt, if not nil, gets the settings of each repo before any of its roots is restored, and makes sure that the
	// node will run with them from its next Open on. Its error ends the restore. Without it, Restore fails with
	// ErrSettings unless the node's Options restrict access as those settings did.
	Adopt func(SavedSettings) error
}

// RestoreResult is the result of Restore.
type RestoreResult struct {
	Blocks     int64 `json:"blocks"`     // valid blocks found, including garbage
	Bytes      int64 `json:"bytes"`      // their size
	BadBytes   int64 `json:"bad_bytes"`  // corrupt bytes
	Pins       int   `json:"pins"`       // pins created
	PinsKnown  bool  `json:"pins_known"` // all old roots were readable; else every unreferenced block is pinned
	Incomplete int   `json:"incomplete"` // roots with missing blocks; their complete subtrees are pinned
	Roots      int   `json:"roots"`      // roots other than pins, such as shares
	Docs       int   `json:"docs"`       // documents added or merged
	Private    int   `json:"private"`    // private pins, neither announced nor served
	Skipped    int   `json:"skipped"`    // documents, keys or kinds of roots not restored
	Keys       int   `json:"keys"`       // keys of IPNS names added
	SameKey    bool  `json:"same_key"`   // this repo already had the private key of every restored one
	Paused     int   `json:"paused"`     // shares with a paused ticket, also from an earlier restore
}

// Restore imports the content of other repos, even damaged ones: blocks, documents, the keys of IPNS names, and every
// root with its name and audience.
//
// Each path is a repo or backup, a tar or tar.gz of one, a CAR file, or a folder of such files. Restore
// does not modify them, and fails with fs.ErrNotExist for a path without content.
//
// The content of a private network is restored only into that network: see RestoreOptions.Adopt.
//
// A ticket that the repo did not have is paused until [Node.ResumeShare], since it may have been withdrawn after the backup.
//
// In-place roots come back with their paths, and are served when the files are there.
//
// If old roots are unreadable, every unreferenced block gets a private pin, so that it is neither collected nor
// revealed to peers.
func (n *Node) Restore(ctx context.Context, paths []string, o RestoreOptions) (_ RestoreResult, err error) {
	_ = n.flushMFS(ctx)
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return RestoreResult{}, fmt.Errorf("restore: %w", err)
	}
	defer call.End(&err)
	if n.readOnly {
		return RestoreResult{}, fmt.Errorf("restore: %w", ErrReadOnly)
	}

	docs, err := n.docs.open(ctx)
	if err != nil && !errors.Is(err, ErrKeyType) {
		return RestoreResult{}, fmt.Errorf("restore: %w", err)
	}

	var webLinks []weblink.Record // they are added after their tickets
	receive := func(ctx context.Context, state ds.Read) error {
		saved, err := weblink.Read(ctx, state)
		webLinks = append(webLinks, saved...)
		return cmp.Or(n.holders.Restore(ctx, state), n.receivers.Restore(ctx, state), err)
	}

	target := backup.Target{Dir: n.dir, State: n.state, Collector: n.collector, Labels: n.access, Pins: n.pins, Docs: docs, Names: n.names,
		Provide: n.provide, Ban: n.scores.RestoreBans, Receive: receive, CheckLinks: n.checkLinks}
	res, err := target.Restore(ctx, paths, backup.Options{
		Key: o.Key, Settings: o.Settings,
		Admit: func(s backup.Settings) (err error) {
			if o.Adopt == nil {
				return n.checkSettings(ctx, s, o.Settings)
			}
			call.Aside(func() { err = o.Adopt(exportSettings(s)) })
			return err
		},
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

	// Resume the following pins and add the web links even after a failure, since some may have been restored. The
	// first error is returned.
	err = cmp.Or(err, n.resumeMoving(ctx))
	err = cmp.Or(err, n.restoreWebLinks(ctx, webLinks))
	res.Paused = len(n.pausedContent(ctx))
	return RestoreResult(res), opError("restore", exportLocked(err))
}

package repo

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/folders"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

// restoreCacheSize is small because a restore reads all DAGs in order, several times. In a large repo, each block has
// left a cache of the default size before it is read again.
const restoreCacheSize = 2 << 20 // bytes

func restoreCommand(a *app) *cobra.Command {
	var o node.RestoreOptions
	cmd := &cobra.Command{
		Use:   "restore PATH…",
		Short: "Restore content from a backup, another repo or CAR files",
		Long: "Restore from the folder of a backup or repo (even a damaged one), from its tar or tar.gz\n" +
			"archive, or from CAR files. The command recovers every intact block, pins and shares with their\n" +
			"names and audiences, the keys of IPNS names, and documents, which merge with the local ones.\n\n" +
			"A new repo also gets the settings that restrict access, such as psk_file, network and provide. A\n" +
			"repo that would serve the content more widely refuses. Restored tickets are paused until\n" +
			"\"p2pnode shares resume\", since they may have been withdrawn after the backup.\n\n" +
			"If the old roots are unreadable, private pins keep the content; these are neither advertised nor\n" +
			"served. PATH is never modified. The daemon must be stopped.",
		Args:        cobra.MinimumNArgs(1),
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, err := a.Repo()
			if err != nil {
				return err
			}
			b, err := env.OpenLocal(cmd.Context(), node.Options{Repo: dir, Offline: true, CacheSizeMax: restoreCacheSize})
			if err != nil {
				return err
			}
			return b.Use(func(b *env.Backend) error { return a.restore(cmd.Context(), b, args, o) })
		},
	}
	cmd.Flags().BoolVar(&o.Key, "key", false, "also restore the API's token and the private key, and with it the peer ID and document roles; not if the old device is lost")
	cmd.Flags().BoolVar(&o.Settings, "settings", false, "restore all of config.toml, your files beside it, and the list of allowed peers")
	return cmd
}

func (a *app) restore(ctx context.Context, b *env.Backend, paths []string, o node.RestoreOptions) error {
	if i := slices.Index(paths, "-"); i >= 0 {
		paths[i] = "/dev/stdin"
	}
	o.Note = func(text string) { a.Note("%s", text) }
	o.Pinned = func(p node.Pin) {
		_ = a.PrintPin(control.Pin{Cid: p.Cid.String(), Name: p.Name, Created: p.Created, Private: p.Private}) // printing the result reports a broken output
	}

	settings := adoption{app: a, dir: b.Repo, replaces: o.Settings, isNew: holdsNothing(ctx, b)}
	o.Adopt = settings.adopt

	// A damaged archive still yields a partial result, which is reported before the error.
	r, err := b.Node.Restore(ctx, paths, o)
	if err != nil && !errors.Is(err, node.ErrArchiveDamaged) {
		return err
	}
	if err == nil && r.Skipped > 0 {
		err = &control.Error{Code: control.CodePartial, Message: "some documents or roots were not restored", Hint: "keep the old folder or archive"}
	}
	if err == nil && settings.incomplete != nil {
		err = settings.incomplete
	}
	if err != nil {
		a.noteRestored(r, o)
		return err
	}
	return a.Result(r, func() error { a.noteRestored(r, o); return nil })
}

// noteRestored tells the user what a restore has brought back, what it has left out, and which commands to run next.
func (a *app) noteRestored(r node.RestoreResult, o node.RestoreOptions) {
	a.Note("restored %s (%s) and pinned %s", env.Count(r.Blocks, "block"), env.Count(r.Bytes, "byte"), env.Count(r.Pins, "root"))
	if r.Roots > 0 {
		a.Note("restored %s: shares, attachments or unfinished downloads", env.Count(r.Roots, "other root"))
	}
	if r.Docs > 0 {
		a.Note("restored %s; a private one with other members takes edits after a sync with a keeper or all of them, or after p2pnode doc confirm", env.Count(r.Docs, "document"))
	}
	if r.Keys > 0 {
		a.Note("restored %s of IPNS names", env.Count(r.Keys, "key"))
	}

	if r.Paused > 0 {
		a.Warn("the tickets of %s are paused, since a backup cannot know of later withdrawals; list them with p2pnode shares ls, "+
			"end the withdrawn ones with p2pnode shares rm NAME, and then run p2pnode shares resume --all", env.Count(r.Paused, "share"))
	}
	if !r.PinsKnown {
		a.Note("the old pin list is incomplete, so every root found is pinned as \"restored\"; to remove an unwanted one: p2pnode pin rm CID")
	}
	if r.Private > 0 {
		a.Note("%s will not be advertised or served, because the content may be private; to publish one: p2pnode pin add --with-private CID", env.Count(r.Private, "pin"))
	}
	if r.Incomplete > 0 {
		a.Note("blocks are missing below %s, so only the complete parts are pinned; to fetch the rest, with the daemon running: p2pnode pin add CID", env.Count(r.Incomplete, "root"))
	}
	if r.BadBytes > 0 {
		a.Note("skipped %s of damaged data", env.Count(r.BadBytes, "byte"))
	}

	if !o.Key && !r.SameKey {
		a.Note("not restored: the private key, which tickets and document roles depend on (use --key, unless the old device is lost)")
	}
	if r.Docs > 0 {
		remedy := "remove it"
		if o.Key || r.SameKey {
			remedy = "restore without --key into a new repo, and remove it"
		}
		a.Note("if the old device is lost or stolen, %s from each private document: p2pnode doc recover NAME --key-file FILE; "+
			"or from a whole workspace: p2pnode workspace recover NAME --key-file FILE", remedy)
	}
	if !o.Settings {
		a.Note("not restored: the settings that do not restrict access (use --settings), with any remembered folders")
		return
	}

	dir, _ := a.Repo()                              // it is open
	remembered, _ := folders.List{Repo: dir}.Read() // folders ls reports a failure
	if slices.ContainsFunc(remembered, func(f folders.Folder) bool { return f.Paused }) {
		a.Note("the restored live folders are paused; check them with p2pnode folders ls, and then use p2pnode folders resume DIR")
	}
}

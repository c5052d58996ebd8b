package repo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/kubo"
	"github.com/p2pnode/p2pnode/node"
)

// progressEventInterval is how often import-kubo --json reports its progress, besides at each tenth of the pins.
const progressEventInterval = 500 * time.Millisecond

// kuboImport is a run of import-kubo.
type kuboImport struct {
	*app
	identity, settings, skipUnpinned, noContent bool

	from *kubo.Repo
	dir  string // of the node's repo
	done struct {
		kubo.Result
		ID       string         `json:"id"`
		Settings []kubo.Setting `json:"settings"`        // changed by this run
		Notes    []string       `json:"notes,omitempty"` // about settings and denylists
	}
}

func importKuboCommand(a *app) *cobra.Command {
	k := &kuboImport{app: a}
	k.done.Settings = []kubo.Setting{}
	cmd := &cobra.Command{
		Use:   "import-kubo DIR",
		Short: "Copy the content, keys and settings of a Kubo repo",
		Long: "Copy the blocks, pins, MFS, keys and IPNS records of the Kubo repo in DIR, usually ~/.ipfs. Kubo and\n" +
			"the p2pnode daemon must be stopped. DIR is never modified, and every block is verified. After an\n" +
			"interruption, the same command continues.\n\n" +
			"Denylists are copied. A repo without content also takes Kubo's settings, and those without a\n" +
			"counterpart are named. In any other repo the content is merged, and the settings stay. Damaged\n" +
			"blocks and incomplete pins are named, and the exit code is then 3.",
		Args:        cobra.ExactArgs(1),
		Annotations: env.Stores(),
		RunE:        func(cmd *cobra.Command, args []string) error { return explainKubo(k.run(cmd.Context(), args[0])) },
	}
	f := cmd.Flags()
	f.BoolVar(&k.identity, "identity", false, "also take Kubo's peer ID, its own IPNS name and its ports; never run both nodes afterwards")
	f.BoolVar(&k.settings, "settings", false, "take Kubo's settings even if the repo has content or other settings")
	f.BoolVar(&k.skipUnpinned, "skip-unpinned", false, "leave out the blocks that neither a pin nor MFS reaches")
	f.BoolVar(&k.noContent, "no-content", false, "leave out blocks, pins and MFS; this works with every kind of datastore")
	return cmd
}

// run opens the node twice: first to plan the import and take Kubo's settings and identity, and then to copy the
// content.
func (k *kuboImport) run(ctx context.Context, source string) (err error) {
	if k.dir, err = k.Repo(); err != nil {
		return err
	}
	if k.from, err = kubo.OpenRepo(source); err != nil {
		return err
	}
	defer k.from.Close()
	if isWithin(k.dir, source) {
		return &control.Error{Code: control.CodeUsage, Message: "import " + source + ": the p2pnode repo lies inside it", Hint: "choose another folder with --repo"}
	}

	o := kubo.ImportOptions{Problem: k.problem}
	if k.noContent {
		o.Scope = kubo.NoBlocks
	} else if err := k.from.CheckStores(); err != nil { // before a repo is made
		return err
	} else if k.skipUnpinned {
		o.Scope = kubo.RootedBlocks
	}
	m := k.StartMeter("import")
	defer m.End()
	o.Progress = k.showProgress(m)

	var plan *kubo.Plan
	err = k.withNode(ctx, func(n *node.Node) (err error) {
		if plan, err = k.from.Prepare(ctx, n, o); err != nil {
			return err
		}
		return k.configure(n)
	})
	if err != nil {
		return err
	}

	err = k.withNode(ctx, func(n *node.Node) (err error) { // anew, since it may have another identity
		k.done.ID = n.ID().String()

		// The denylists come first, so that an interrupted import leaves no content without them. n does not load
		// them, so it takes every pin.
		notes, err := plan.CopyDenylists(filepath.Join(k.dir, "denylists"))
		if k.remark(notes...); err != nil {
			return err
		}
		k.done.Result, err = plan.Run(ctx, n)
		return err
	})
	if m.End(); err != nil {
		return err
	}
	return k.finish()
}

func (k *kuboImport) withNode(ctx context.Context, f func(*node.Node) error) error {
	limit, err := k.StorageMax(k.dir)
	if err != nil {
		return err
	}
	b, err := env.OpenLocal(ctx, node.Options{Repo: k.dir, Offline: true, StorageMax: limit})
	if err != nil {
		return err
	}
	return b.Use(func(b *env.Backend) error { return f(b.Node) })
}

// isWithin reports whether path, which need not exist, is the folder dir or lies below it.
func isWithin(path, dir string) bool {
	folder, err := os.Stat(dir)
	for path, _ = filepath.Abs(path); err == nil && path != filepath.Dir(path); path = filepath.Dir(path) {
		if info, err := os.Stat(path); err == nil && os.SameFile(info, folder) {
			return true
		}
	}
	return false
}

func (k *kuboImport) showProgress(m *env.Meter) func(kubo.Progress) {
	last, pins := time.Time{}, 0
	return func(p kubo.Progress) {
		m.Total.Store(p.TotalBytes)
		m.Bytes.Store(p.Bytes)
		if k.JSON && (time.Since(last) >= progressEventInterval || p.Pins > pins+p.TotalPins/10) {
			pins = p.Pins
			last = time.Now()
			_ = k.Emit("progress", p) // printing the result reports a broken output
		}
	}
}

func (k *kuboImport) problem(p kubo.Problem) {
	if k.JSON {
		_ = k.Emit("problem", p) // printing the result reports a broken output
		return
	}
	k.Warn("%s: %s", env.Display(strings.Join(strings.Fields(p.Kind+" "+p.Cid+" "+p.Name), " ")), env.Display(p.Cause))
}

// finish prints the summary of the import, with the parts that it left behind. If any item had a problem it returns an
// error, so that scripts do not take the import for complete.
func (k *kuboImport) finish() error {
	r := k.done.Result
	err := k.Result(k.done, func() error {
		k.Note("copied %s (%s), made %s (%d were here already), and took %s and %s", env.Count(r.Blocks, "block"), env.Size(r.Bytes),
			env.Count(r.Pins, "pin"), r.PinsPresent, env.Count(r.Keys, "key"), env.Count(r.Names, "IPNS record"))
		if r.MFS != nil {
			k.Note("Kubo's MFS is at %s in this node's MFS", r.MFS.Path)
		}
		if r.MFS != nil && r.MFS.Missing > 0 {
			k.Note("MFS lacks %s, which will be fetched when read", env.Count(r.MFS.Missing, "block"))
		}
		if r.Unpinned > 0 {
			k.Note("neither a pin nor MFS keeps %s; such blocks are a cache here, which is evicted when it outgrows its limit", env.Count(r.Unpinned, "block"))
		}
		if !k.from.HasState() {
			k.Note("not imported: IPNS records, which are in Kubo's datastore; publish each name again while its record is on the network")
		}
		if k.done.ID != k.from.PeerID() {
			k.Note("not imported: Kubo's peer ID, and with it the IPNS name of its key \"self\" (use --identity)")
		}
		return nil
	})

	if err != nil || r.Problems == 0 {
		return err
	}
	return &control.Error{Code: control.CodePartial, Message: fmt.Sprintf("the import is incomplete: %s", env.Count(r.Problems, "problem")),
		Hint: "keep the Kubo repo; to fetch the rest of an incomplete pin, with the daemon running: p2pnode pin add --name NAME CID"}
}

// explainKubo adds the remedy to an error of an import.
func explainKubo(err error) error {
	if err == nil {
		return nil
	}
	e := *control.Explain(err)
	switch {
	case errors.Is(err, kubo.ErrRunning):
		e.Code, e.Retryable, e.Hint = control.CodeLocked, true, "stop Kubo first: ipfs shutdown"
	case errors.Is(err, kubo.ErrNoRepo):
		e.Code, e.Hint = control.CodeUsage, "give the folder that holds config and datastore_spec: $IPFS_PATH, or else ~/.ipfs"
	case errors.Is(err, kubo.ErrVersion):
		e.Hint = "bring an older repo up to date with Kubo: ipfs repo migrate"
	case errors.Is(err, kubo.ErrStore):
		e.Hint = "take keys and settings with --no-content, then copy each pin with: ipfs dag export CID | p2pnode car import -\n" +
			"\"Coming from Kubo\" in the documentation has a script for all pins, their names and MFS"
	case e.Code == control.CodeFull:
		e.Hint = "free space, raise storage_max, choose another disk with --repo, or use --skip-unpinned; the same command then continues"
	default:
		return err
	}
	return &e
}

package files

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

func carCommand(a *app) *cobra.Command {
	return env.Group("car", "Export and import CAR archives", carExportCommand(a), carImportCommand(a))
}

func carExportCommand(a *app) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:         "export REF",
		Short:       "Write the DAG of REF to standard output as a CARv1 archive",
		Args:        cobra.ExactArgs(1),
		Annotations: env.Reads(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if env.IsTerminal(a.Stdout) {
				return env.Usage("refusing to write an archive to a terminal: redirect the output to a file")
			}
			return a.With(cmd.Context(), func(b *env.Backend) error {
				m := a.StartMeter("export")
				defer m.End()
				d, err := b.ExportCAR(cmd.Context(), control.Ref{Ref: args[0], Timeout: timeout})
				if err != nil {
					return err
				}
				defer d.Close()
				return env.CopyTo(io.MultiWriter(a.Stdout, m), d)
			})
		},
	}
	env.TimeoutFlag(cmd.Flags(), &timeout)
	return cmd
}

func carImportCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "import FILE…",
		Short: "Import CAR archives and pin their roots",
		Long: "Store the blocks of CAR archives and pin their roots; - reads standard input. Roots are checked\n" +
			"after the last archive, so pass all parts of a split archive in one command.",
		Args:        cobra.MinimumNArgs(1),
		Annotations: env.Stores(),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.WithMade(cmd.Context(), func(b *env.Backend) error { return a.carImport(cmd.Context(), b, args) })
		},
	}
}

// imported is the result of car import.
type imported struct {
	Pinned int `json:"pinned"` // roots
}

// carImport imports archives, and prints each root once.
func (a *app) carImport(ctx context.Context, b *env.Backend, names []string) error {
	results := a.sendArchives(ctx, b, names)
	anyPinned := slices.ContainsFunc(results, func(r control.ImportResult) bool { return r.Pinned > 0 })

	// The archives are already imported, with one result for each name. This loop only reports them.
	var all imported
	printed := make(map[string]bool)
	err := a.Each(ctx, names, func(name string) error {
		r := results[0]
		results = results[1:]
		switch {
		case r.Err != nil:
			return r.Err
		case r.Pinned == 0 && anyPinned:
			fmt.Fprintf(a.Stderr, "p2pnode: %s has no root: only its blocks below the other archives' roots are pinned\n", env.Display(name))
		case r.Pinned == 0:
			a.Warn("%s has no root, so its blocks are unpinned and the next gc removes them; "+
				"to keep one DAG: p2pnode pin add CID; to keep all blocks, with the daemon stopped: p2pnode restore FILE", name)
		}

		for _, c := range r.Roots.Roots {
			if printed[c] {
				continue
			}
			printed[c] = true
			if root, err := cid.Decode(c); err == nil && node.CanBePinned(root) {
				all.Pinned++
			}
			if err := a.Item(control.Pin{Cid: c}, c); err != nil {
				return err
			}
		}
		return nil
	})

	if err != nil {
		return err
	}
	return a.Result(all, func() error { return nil })
}

// sendArchives has the named files imported, and shows the progress.
func (a *app) sendArchives(ctx context.Context, b *env.Backend, names []string) []control.ImportResult {
	m := a.StartMeter("import")
	defer m.End()
	type metered struct {
		io.Reader
		io.Closer
	}
	var archives []func() (io.ReadCloser, error)
	sized := !slices.Contains(names, "-")
	for _, name := range names {
		if info, err := os.Stat(name); err == nil && sized {
			m.Total.Add(info.Size())
		}
		archives = append(archives, func() (io.ReadCloser, error) {
			if name == "-" {
				return io.NopCloser(io.TeeReader(a.Stdin, m)), nil
			}
			f, err := os.Open(name)
			if err != nil {
				return nil, err
			}
			return metered{io.TeeReader(f, m), f}, nil
		})
	}
	return b.ImportCARs(ctx, archives)
}

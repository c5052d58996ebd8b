package repo

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
)

func gcCommand(a *app) *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:   "gc",
		Short: "Remove blocks that no pin, share or unfinished download needs",
		Args:  cobra.NoArgs,
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, _ []string) error {
			r, err := b.GC(ctx, dry)
			if err != nil {
				return err
			}
			a.noteDownloads(ctx, b)
			return a.Result(r, func() error {
				verb := "removed"
				if dry {
					verb = "would remove"
				}
				return a.Println(fmt.Sprintf("%s %s (%s), kept %d", verb, env.Count(r.Removed, "block"), env.Count(r.Freed, "byte"), r.Kept))
			})
		}),
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "count unreferenced blocks without removing them")
	return cmd
}

func (a *app) printFlat(v any) error {
	lines, err := env.Flatten(v)
	if err != nil {
		return err
	}
	return a.PrintLines(lines)
}

// noteDownloads mentions the space that unfinished downloads take. An older daemon has none.
func (a *app) noteDownloads(ctx context.Context, b *env.Backend) {
	var n, bytes int64
	for d, err := range b.Downloads(ctx) {
		if err != nil {
			return
		}
		n, bytes = n+1, bytes+d.Bytes
	}
	if n > 0 {
		a.Note("kept %s (%s); to list: p2pnode downloads ls; to abandon: p2pnode downloads rm --all", env.Count(n, "unfinished download"), env.Size(bytes))
	}
}

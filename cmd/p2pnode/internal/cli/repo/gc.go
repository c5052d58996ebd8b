package repo

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/node"
)

func gcCommand(a *app) *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:         "gc",
		Short:       "Remove blocks that no pin, share or unfinished download needs",
		Args:        cobra.NoArgs,
		Annotations: env.Writes("dry-run"),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, _ []string) error {
			r, err := b.GC(ctx, dry)
			if err != nil {
				return err
			}
			a.noteDownloads(ctx, b)
			a.noteSpace(r, dry)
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

// pendingNotedMin is the space in bytes from which garbage that stays on disk is worth a note.
const pendingNotedMin = 1 << 20

// noteSpace tells why removed blocks still take disk space.
func (a *app) noteSpace(r node.GCResult, dry bool) {
	switch {
	case !r.BackupSince.IsZero():
		a.Warn("a backup has been running for %s, and no disk space is freed until it ends (removed blocks take %s); "+
			"if it hangs, end its process and run gc again", time.Since(r.BackupSince).Round(time.Second), env.Size(r.Pending))
	case !dry && r.Pending >= pendingNotedMin:
		a.Note("%s of disk space was freed; removed blocks still take %s in files that are mostly in use, which are rewritten when space runs out",
			env.Size(r.Reclaimed), env.Size(r.Pending))
	}
}

func (a *app) printFlat(v any) error {
	lines, err := env.Flatten(v)
	if err != nil {
		return err
	}
	return a.PrintLines(lines)
}

// noteDownloads mentions the space that unfinished downloads take.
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

package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

func gcCommand(a *app) *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:   "gc",
		Short: "Remove blocks that no pin, share or unfinished download needs",
		Args:  cobra.NoArgs,
		RunE: a.onNode(func(ctx context.Context, b *backend, _ []string) error {
			r, err := b.GC(ctx, dry)
			if err != nil {
				return err
			}
			a.noteDownloads(ctx, b)
			return a.result(r, func() error {
				verb := "removed"
				if dry {
					verb = "would remove"
				}
				return a.println(fmt.Sprintf("%s %s (%s), kept %d", verb, count(r.Removed, "block"), count(r.Freed, "byte"), r.Kept))
			})
		}),
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "count unreferenced blocks without removing them")
	return cmd
}

func verifyCommand(a *app) *cobra.Command {
	var rebuild bool
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Check the hash of every block, and that all pins are complete",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			verify := func(b *backend) error { return a.verify(cmd.Context(), b) }
			if !rebuild {
				return a.with(cmd.Context(), verify)
			}
			dir, err := a.existing()
			if err != nil {
				return err
			}
			b, err := openLocal(cmd.Context(), node.Options{Repo: dir, Offline: true, ReadOnly: a.readsBackup(dir), RebuildIndex: true})
			if err != nil {
				return err
			}
			return b.use(verify)
		},
	}
	cmd.Flags().BoolVar(&rebuild, "rebuild-index", false, "rebuild the index from the segments first; the daemon must be stopped")
	return cmd
}

func (a *app) verify(ctx context.Context, b *backend) error {
	r, err := b.Verify(ctx, func(p node.VerifyProblem) { _ = a.printProblem(p) }) // the summary fails as well
	if err != nil {
		return err
	}
	if r.BadFiles > 0 && r.Corrupt == r.Repaired {
		return &control.Error{Code: control.CodeCorrupt,
			Message: fmt.Sprintf("verify repo: %s changed, moved or unreadable, %s missing", count(r.BadFiles, "in-place file"), count(r.Missing, "block")),
			Hint:    "restore each file or mount its disk, or add it again and remove the old root (p2pnode pin rm CID, p2pnode shares rm CID)"}
	}
	if r.Corrupt > r.Repaired || r.Missing > 0 {
		return &control.Error{Code: control.CodeCorrupt,
			Message: fmt.Sprintf("verify repo: %d of %s damaged, %s missing", r.Corrupt-r.Repaired, count(r.Blocks, "block"), count(r.Missing, "pinned block")),
			Hint:    "damaged blocks are quarantined; to fetch a pin's missing blocks, with the daemon running: p2pnode pin add CID"}
	}
	return a.result(r, func() error { return a.printFlat(r) })
}

func (a *app) printProblem(p node.VerifyProblem) error {
	if a.json {
		return a.emit("item", p)
	}
	return a.printFlat(p)
}

func (a *app) printFlat(v any) error {
	lines, err := flatten(v)
	if err != nil {
		return err
	}
	return a.lines(lines)
}

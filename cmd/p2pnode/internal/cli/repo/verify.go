package repo

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

func verifyCommand(a *app) *cobra.Command {
	var rebuild bool
	cmd := &cobra.Command{
		Use:         "verify",
		Short:       "Check the hash of every block, and that all pins are complete",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			verify := func(b *env.Backend) error { return a.verify(cmd.Context(), b) }
			if !rebuild {
				return a.With(cmd.Context(), verify)
			}
			dir, err := a.ExistingRepo()
			if err != nil {
				return err
			}
			b, err := env.OpenLocal(cmd.Context(), node.Options{Repo: dir, Offline: true, ReadOnly: a.ReadsBackup(dir), RebuildIndex: true})
			if err != nil {
				return err
			}
			return b.Use(verify)
		},
	}
	cmd.Flags().BoolVar(&rebuild, "rebuild-index", false, "rebuild the index from the segments first; the daemon must be stopped")
	return cmd
}

func (a *app) verify(ctx context.Context, b *env.Backend) error {
	r, err := b.Verify(ctx, func(p node.VerifyProblem) { _ = a.printProblem(p) }) // printing the summary reports a broken output
	if err != nil {
		return err
	}
	if r.PinsBehind > 0 {
		a.warnOfPinsBehind(ctx, b)
	}
	if r.BadFiles > 0 && r.Corrupt == r.Repaired {
		return &control.Error{Code: control.CodeCorrupt,
			Message: fmt.Sprintf("verify repo: %s changed, moved or unreadable, %s missing", env.Count(r.BadFiles, "in-place file"), env.Count(r.Missing, "block")),
			Hint:    "restore each file or mount its disk, or add it again and remove the old root (p2pnode pin rm CID, p2pnode shares rm CID)"}
	}
	if r.Corrupt > r.Repaired || r.Missing > 0 {
		return &control.Error{Code: control.CodeCorrupt,
			Message: fmt.Sprintf("verify repo: %d of %s damaged, %s missing", r.Corrupt-r.Repaired, env.Count(r.Blocks, "block"), env.Count(r.Missing, "pinned block")),
			Hint:    "damaged blocks are quarantined; to fetch a pin's missing blocks, with the daemon running: p2pnode pin add CID"}
	}
	return a.Result(r, func() error { return a.printFlat(r) })
}

func (a *app) warnOfPinsBehind(ctx context.Context, b *env.Backend) {
	for p, err := range b.Pins(ctx) {
		if err == nil && !p.Behind.IsZero() { // the result counts them in any case
			a.Warn("the pin %s, which follows %s, is %s", cmp.Or(p.Name, p.Cid), p.Follows, env.DescribeLag(p))
		}
	}
}

func (a *app) printProblem(p node.VerifyProblem) error {
	if a.JSON {
		return a.Emit("item", p)
	}
	return a.printFlat(p)
}

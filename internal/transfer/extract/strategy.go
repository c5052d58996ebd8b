package extract

import (
	"cmp"
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

// An attempt at a download has one of five strategies, and keeps it to its end:
//
//	as a tar          the node fills its repo, and sends the files in order (FromTar)
//	dry run           no leaf is fetched, and nothing is written
//	in place          the node writes each leaf only to its part
//	both at once      the node writes each leaf to its part and to the repo, as it arrives
//	through the repo  the node fills its repo, and then copies the leaves to the parts
//
// The caller chooses between a tar and a job of the node, since each needs a request of its own, and may follow a failed
// attempt with one of the other sort. Assemble chooses among the four of a job. Their steps are in assembly.go.

// Assemble is FromTar without a stream: the node writes the leaves into the stage, and takes as many as it can from
// older copies. first is the result of the first call of node.Plan.
//
// If the sources lack some files, the others are written, and the error matches block.ErrNotFound. An error that matches
// assemble.ErrUnsuitable has left the target as it was.
func Assemble(ctx context.Context, out string, node assemble.Node, first assemble.Round, o Options) (Result, error) {
	t, err := locate(out, first.Root, o)
	if err != nil {
		return Result{}, err
	}
	if t.device {
		return Result{}, fmt.Errorf("%w: %s is not a regular file", assemble.ErrUnsuitable, t.out)
	}

	return run(t, first.Root, o, Base{}, func(u *update) error {
		a := &assembly{update: u, node: node, first: first, origins: byHistory{u.history, u.buf}}
		a.openSeeds()
		defer a.closeSeeds()

		switch {
		case o.DryRun:
			return a.dryRun(ctx)
		case u.stage.InPlace: // by the options, or since an earlier attempt
			return a.inPlace(ctx)
		case u.stage.resumed && !u.stage.resumesPrivate: // the leaves that its parts hold would never reach the repo otherwise
			return a.throughRepo(ctx)
		}
		return a.bothAtOnce(ctx)
	})
}

func (a *assembly) dryRun(ctx context.Context) error {
	if err := a.compareAll(ctx); err != nil {
		return err
	}
	tree, err := a.listTree(ctx)
	if err != nil {
		return err
	}
	return a.rehearse(tree)
}

func (a *assembly) inPlace(ctx context.Context) error {
	got, err := a.receiveInPlace(ctx)
	if err != nil {
		return err
	}
	steps, err := a.deliver(got.tree)
	if err != nil {
		return err
	}
	a.serveInPlace(ctx, steps)
	return got.lost
}

// receiveInPlace is the half of inPlace that a Revision shares.
func (a *assembly) receiveInPlace(ctx context.Context) (fetched, error) {
	// The next round reads this one's guesses, which would put their blocks into the repo. So a guess gets its part at
	// once, if its older copy cannot be the same.
	err := a.eachRound(ctx, func(files []assemble.Entry) error {
		guesses, err := a.compareOlder(ctx, files)
		if err != nil {
			return err
		}
		return a.openParts(ctx, guesses, partOnly)
	})
	if err != nil {
		return fetched{}, err
	}

	if err := a.prepareFetch(ctx); err != nil {
		return fetched{}, err
	}
	return a.fillParts(ctx, partOnly)
}

func (a *assembly) bothAtOnce(ctx context.Context) error {
	a.copiesOlder = true
	if err := a.compareAll(ctx); err != nil {
		return err
	}
	if err := a.prepareFetch(ctx); err != nil {
		return err
	}

	got, err := a.fillParts(ctx, partAndRepo)
	if err != nil {
		return err
	}
	_, err = a.deliver(got.tree)
	return cmp.Or(err, got.lost)
}

func (a *assembly) throughRepo(ctx context.Context) error {
	a.copiesOlder = true
	if err := a.compareAll(ctx); err != nil {
		return err
	}
	if err := a.prepareFetch(ctx); err != nil {
		return err
	}

	// The files have no parts yet, so their leaves go to the repo. fillParts reports the lost ones.
	if len(a.pending) > 0 {
		if _, err := a.fetch(ctx); err != nil {
			return err
		}
	}

	got, err := a.fillParts(ctx, partOnly)
	if err != nil {
		return err
	}
	_, err = a.deliver(got.tree)
	return cmp.Or(err, got.lost)
}

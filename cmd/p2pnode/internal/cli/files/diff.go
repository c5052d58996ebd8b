package files

import (
	"cmp"
	"context"
	"iter"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

func diffCommand(a *app) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "diff A B",
		Short: "Compare two versions, or a version and a folder",
		Long: "Print each path that was added, removed or changed from A to B. The exit code is 15 if there is one.\n" +
			"A and B are tickets, CIDs or /ipns/NAME, with an optional /path. One may be a folder or file on\n" +
			"disk instead; write ./NAME for one whose name is a CID.\n\n" +
			"Of two versions, only the folders that differ are fetched. A folder on disk is hashed, and compared\n" +
			"with the version's CIDs. A folder that one side lacks is one line, which ends in /.",
		Args:              cobra.ExactArgs(2),
		ValidArgsFunction: a.completeRefs(2, cobra.ShellCompDirectiveDefault),
		Annotations:       env.Reads(),
		RunE:              func(cmd *cobra.Command, args []string) error { return a.diff(cmd.Context(), args[0], args[1], timeout) },
	}
	env.TimeoutFlag(cmd.Flags(), &timeout)
	return cmd
}

// isRef reports whether an argument of diff names a version. A file of the user's may look like the start of a ticket.
func isRef(arg string) bool {
	if _, err := unixfs.ParsePath(arg); err == nil || node.IsName(arg) {
		return true
	}
	_, err := os.Lstat(arg)
	return err != nil && isTicket(arg)
}

func (a *app) diff(ctx context.Context, from, to string, timeout time.Duration) error {
	switch {
	case isRef(from) && isRef(to):
		return a.diffVersions(ctx, from, to, timeout)
	case isRef(from):
		return a.diffFolder(ctx, from, to, timeout, map[extract.Action]string{extract.OnlyInTree: control.Removed, extract.OnlyInTarget: control.Added})
	case isRef(to):
		return a.diffFolder(ctx, to, from, timeout, map[extract.Action]string{extract.OnlyInTree: control.Added, extract.OnlyInTarget: control.Removed})
	}
	return env.Usage("neither %s nor %s is a ticket, a CID or /ipns/NAME; to compare two folders, use diff -r", from, to)
}

// diffVersions takes the node that suits a ticket among the two, and has it open the other too.
func (a *app) diffVersions(ctx context.Context, from, to string, timeout time.Duration) error {
	refs, first := [2]string{from, to}, 1
	if !isTicket(to) {
		first = 0
	}
	return a.withRef(ctx, refs[first], func(b *env.Backend, ref string) (err error) {
		refs[first] = ref
		if other := &refs[1-first]; isTicket(*other) {
			if *other, err = a.openOn(ctx, b, *other); err != nil {
				return err
			}
		}
		return a.printDifferences(b.Diff(ctx, refs[0], control.Ref{Ref: refs[1], Timeout: timeout}))
	})
}

// openOn opens a ticket on a node, and returns the reference that it is for.
func (a *app) openOn(ctx context.Context, b *env.Backend, arg string) (ref string, _ error) {
	text, err := a.Ticket(arg)
	if err != nil {
		return "", err
	}
	t, path, err := env.ParseTicket(text)
	if err != nil {
		return "", err
	}
	s, err := b.OpenTicket(ctx, t.String())
	return env.Narrow(s, path).Cid, err
}

// diffFolder is a dry run of get that also finds the files which the version lacks. changes words the paths of one side.
func (a *app) diffFolder(ctx context.Context, version, dir string, timeout time.Duration, changes map[extract.Action]string) error {
	if _, err := os.Stat(dir); err != nil {
		return &control.Error{Code: control.CodeUsage, Message: ticket.Hide(err.Error()), Hint: "name a folder, a file, a ticket, a CID or /ipns/NAME"}
	}

	return a.withRef(ctx, version, func(b *env.Backend, ref string) error {
		q := download.Request{Client: b.Client, Out: dir, Timeout: timeout, Repo: b.Repo, Temporary: download.IsTempRepo(b.Repo), Note: a.Note}
		q.Ref, q.Name = ref, refName(ref)
		q.DryRun, q.Compare, q.Symlinks = true, true, true
		q.StartMeter = func() download.Progress { return a.StartMeter("diff").For(b) }
		done, err := download.Receive(ctx, q)
		if err != nil {
			return err
		}

		return a.printDifferences(func(yield func(control.Difference, error) bool) {
			for _, c := range done.Plan {
				if !yield(control.Difference{Change: cmp.Or(changes[c.Action], control.Changed), Path: c.Path}, nil) {
					return
				}
			}
		})
	})
}

// printDifferences returns env.ErrDiffers if there are any.
func (a *app) printDifferences(list iter.Seq2[control.Difference, error]) error {
	differs := false
	err := env.PrintEach(a.Env, list, func(d control.Difference) error {
		differs = true
		return a.Item(d, d.Change, cmp.Or(d.Path, "."))
	})
	if err == nil && differs {
		return env.ErrDiffers
	}
	return err
}

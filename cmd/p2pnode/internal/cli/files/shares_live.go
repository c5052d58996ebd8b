package files

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/folders"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/live"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

const liveShareHelp = "SHARE is the name, folder, key or ticket of a live share of this repo."

func sharesVersionsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "versions SHARE",
		Short: "List the versions of a live share, newest first",
		Long: "List the versions of a live share, newest first. The repo keeps the newest two, and older ones for\n" +
			"up to 7 days. " + liveShareHelp,
		Args:        cobra.ExactArgs(1),
		Annotations: env.Reads(),
		RunE: a.onLiveShare(func(ctx context.Context, b *env.Backend, s control.Share, _ []string) error {
			return env.PrintEach(a.Env, b.LiveVersions(ctx, s.Live), func(v control.LiveVersion) error {
				if a.Quiet {
					return a.Item(v, v.Cid)
				}
				fields := []string{v.Cid, "newest"}
				if !v.Replaced.IsZero() {
					fields[1] = "until " + v.Replaced.Local().Format(time.DateTime)
				}
				if !v.Stored {
					fields = append(fields, "not stored")
				}
				return a.Item(v, fields...)
			})
		}),
	}
}

func sharesRevertCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "revert SHARE [CID]",
		Short: "Publish an earlier version of a live share again",
		Long: "Make a version from \"p2pnode shares versions\" the newest again, by default the one before. All\n" +
			"followers move to it. The folder is not changed, and its next \"share --live\" publishes it anew.\n" + liveShareHelp,
		Args:        cobra.RangeArgs(1, 2),
		Annotations: env.Writes(),
		RunE:        a.onLiveShare(a.revertShare),
	}
}

func sharesForgetCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "forget SHARE PEER…",
		Short: "Forget lost followers of a live share",
		Long: "Remove followers that are away from the list of \"p2pnode shares ls\". A follower keeps its ticket,\n" +
			"and is listed again if it returns. " + liveShareHelp,
		Args:        cobra.MinimumNArgs(2),
		Annotations: env.Writes(),
		RunE: a.onLiveShare(func(ctx context.Context, b *env.Backend, s control.Share, peers []string) error {
			if err := a.Each(ctx, peers, func(p string) error { return b.ForgetFollower(ctx, s.Live, p) }); err != nil {
				return err
			}
			a.Note("forgot %s of %s", env.Count(len(peers), "follower"), env.ShareName(s))
			return a.End()
		}),
	}
}

// onLiveShare returns a command that runs f on the live share that its first argument names, with the other arguments.
func (a *app) onLiveShare(f func(context.Context, *env.Backend, control.Share, []string) error) func(*cobra.Command, []string) error {
	return a.OnNode(func(ctx context.Context, b *env.Backend, args []string) error {
		refs, err := a.shareRefs(args[:1])
		if err != nil {
			return err
		}
		if len(refs) != 1 || refs[0] == "" {
			return env.Usage("name one live share")
		}

		ref := refs[0]
		folder, _ := filepath.Abs(ref) // without it, the other ways remain
		for _, matches := range []func(control.Share) bool{
			func(s control.Share) bool {
				return s.Cid == ref || s.Series == ref || slices.ContainsFunc(s.Tickets, func(t control.IssuedTicket) bool { return t.ID == ref })
			},
			func(s control.Share) bool { return s.Name == ref && s.Live == folder },
			func(s control.Share) bool { return s.Name == ref || s.Live == folder },
		} {
			switch found, err := liveSharesWhere(ctx, b, matches); {
			case err != nil:
				return err
			case len(found) == 1:
				return f(ctx, b, found[0], args[1:])
			case len(found) > 1:
				return env.Usage("find %s: %d live shares have that name; choose by the key in p2pnode shares ls", ref, len(found))
			}
		}
		return fmt.Errorf("find the live share %s: %w", ref, node.ErrNotShared)
	})
}

// revertShare holds the publisher's lock, since a running one would publish its folder again.
func (a *app) revertShare(ctx context.Context, b *env.Backend, s control.Share, args []string) error {
	repo, err := a.Repo()
	if err != nil {
		return err
	}
	p, err := live.OpenPublisher(a.resumeOptions(repo, folders.Folder{Path: s.Live, Publish: new(folders.Publish)}))
	if errors.Is(err, live.ErrRunning) {
		return fmt.Errorf("%w, or restore the files in the folder", err)
	} else if err != nil {
		return err
	}
	defer p.Close()

	for v, err := range b.LiveVersions(ctx, s.Live) {
		if err != nil {
			return err
		}
		if len(args) == 0 && !v.Replaced.IsZero() {
			args = []string{v.Cid}
		}
	}
	if len(args) == 0 {
		return &control.Error{Code: control.CodeNotFound, Message: fmt.Sprintf("revert %s: it has no earlier version", env.ShareName(s)),
			Hint: "publish the earlier files with p2pnode share --live"}
	}

	if err := b.RevertLive(ctx, s.Live, args[0]); err != nil {
		return err
	}
	a.Note("%s is at %s again", env.ShareName(s), args[0])
	if err := a.Item(control.LiveVersion{Cid: args[0], Stored: true}, args[0]); err != nil {
		return err
	}
	return a.End()
}

package files

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

func sharesResumeCommand(a *app) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "resume NAME|CID|TICKET… | --all",
		Short: "Make tickets work that a restore has paused",
		Long: "Resume paused tickets. A restore pauses them, since a backup cannot know which were withdrawn\n" +
			"after it was made. Withdraw those again with \"p2pnode shares rm\", and resume the others: whoever\n" +
			"has such a ticket can then download, and followers go on. TICKET is a ticket, its ID from\n" +
			"\"p2pnode shares ls\", or - to read tickets from standard input.",
		Args:        cobra.ArbitraryArgs,
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if all == (len(args) > 0) || slices.Contains(args, "") {
				return env.Usage("shares resume: specify either names, CIDs and tickets, or --all")
			}
			ctx := cmd.Context()
			refs, err := a.shareRefs(env.JoinTicket(args))
			if err != nil {
				return err
			}
			return a.With(ctx, func(b *env.Backend) error {
				if all {
					if refs, err = sharesWhere(ctx, b, func(s control.Share) bool { return s.Paused }); err != nil {
						return err
					}
				}
				if len(refs) == 0 {
					a.Note("no ticket is paused")
				}
				if err := a.Each(ctx, refs, func(ref string) error { return a.resumeShare(ctx, b, ref) }); err != nil {
					return err
				}
				return a.End()
			})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "resume every paused ticket")
	return cmd
}

// resumeShare resumes the ticket with an ID, all tickets of a CID, or failing that the tickets of a name.
func (a *app) resumeShare(ctx context.Context, b *env.Backend, ref string) error {
	p, err := b.ResumeShare(ctx, ref)
	if mayBeName(err) {
		var ids []string
		ids, _, err = ticketsNamed(ctx, b, "resume", ref)
		for i := 0; i < len(ids) && err == nil; i++ {
			p, err = b.ResumeShare(ctx, ids[i])
		}
	}
	if err != nil {
		return err
	}
	return a.Item(p, p.Cid)
}

// warnOfPausedTicket says so if a resumed folder still cannot publish. If the repo does not tell, folders ls does later.
func (a *app) warnOfPausedTicket(ctx context.Context, folder string) {
	_ = a.With(ctx, func(b *env.Backend) error {
		s, err := b.FindLive(ctx, folder)
		if err == nil && s.Paused {
			a.Warn("its restored ticket is still paused; unless you have withdrawn it since the backup: p2pnode shares resume %s", s.Cid)
		}
		return err
	})
}

package files

import (
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

func lsCommand(a *app) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:         "ls REF",
		Short:       "List a directory by CID or ticket: CID, total block size, name",
		Long:        "List a directory: CID, total block size, name. " + refHelp,
		Args:        env.TicketArgs(cobra.ExactArgs(1)),
		Annotations: env.Reads(),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withRef(cmd.Context(), env.JoinTicket(args)[0], func(b *env.Backend, ref string) error {
				return env.PrintEach(a.Env, b.List(cmd.Context(), control.Ref{Ref: ref, Timeout: timeout}), func(it control.Item) error {
					return a.Item(it, it.Cid, strconv.FormatUint(it.Tsize, 10), it.Name)
				})
			})
		},
	}
	env.TimeoutFlag(cmd.Flags(), &timeout)
	return cmd
}

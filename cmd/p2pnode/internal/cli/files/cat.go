package files

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

const refHelp = "REF is a ticket, a CID or /ipns/NAME, with an optional\n/path; - reads a ticket from standard input."

func catCommand(a *app) *cobra.Command {
	var timeout time.Duration
	offset, length := env.SizeFlag(0), env.SizeFlag(-1)
	cmd := &cobra.Command{
		Use:               "cat REF",
		Short:             "Print a file or a byte range, by CID or ticket",
		Long:              "Print a file or a byte range of it. " + refHelp,
		Args:              env.TicketArgs(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeRefs(1, cobra.ShellCompDirectiveNoFileComp),
		Annotations:       env.Reads(),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withRef(cmd.Context(), env.JoinTicket(args)[0], func(b *env.Backend, ref string) error {
				err := a.cat(cmd.Context(), b, control.Ref{Ref: ref, Timeout: timeout}, int64(offset), int64(length))
				if err != nil {
					return err
				}
				if offset == 0 && length < 0 {
					confirm(cmd.Context(), b, ref)
				}
				partAtOnce(cmd.Context(), b, ref)
				return nil
			})
		},
	}
	f := cmd.Flags()
	f.Var(&offset, "offset", "bytes to skip, such as 4096 or 1.5MB")
	f.Var(&length, "length", "bytes to print (default: to the end)")
	env.TimeoutFlag(f, &timeout)
	return cmd
}

func (a *app) cat(ctx context.Context, b *env.Backend, ref control.Ref, offset, length int64) error {
	m := a.StartMeter("cat")
	defer m.End()
	id, unwatch := env.Watch(ctx, b, m)
	defer unwatch()
	d, err := b.Cat(ctx, ref, offset, length, id)
	if err != nil {
		return err
	}
	defer d.Close()
	m.Total.Store(max(0, d.Size))
	return env.CopyTo(io.MultiWriter(a.Stdout, m), d)
}

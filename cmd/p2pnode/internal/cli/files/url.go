package files

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

func urlCommand(a *app) *cobra.Command {
	var timeout time.Duration
	var end bool
	cmd := &cobra.Command{
		Use:   "url REF",
		Short: "Print an address at which a player or a browser opens private content",
		Long: "Print an address at which programs on this machine can read a file or a folder, even a private\n" +
			"one, which the gateway does not serve. " + refHelp + "\n\n" +
			"The address contains a secret, and reaches only REF and what lies below it. It works until the\n" +
			"daemon stops, you end it with --end, or the last ticket of your share is withdrawn or expires.",
		Args: func(cmd *cobra.Command, args []string) error {
			if end {
				return cobra.ExactArgs(0)(cmd, args)
			}
			return env.TicketArgs(cobra.ExactArgs(1))(cmd, args)
		},
		Annotations: env.Writes(),
		RunE: a.OnDaemon(func(ctx context.Context, c *control.Client, args []string) error {
			if end {
				return c.EndURLs(ctx)
			}
			ref, name, err := a.openAt(ctx, c, env.JoinTicket(args)[0])
			if err != nil {
				return err
			}
			address, err := c.URL(ctx, control.Ref{Ref: ref, Timeout: timeout}, name)
			if err != nil {
				return err
			}
			return a.Result(address, func() error { return a.Println(address.URL) })
		}),
	}
	cmd.Flags().BoolVar(&end, "end", false, "end all addresses, and take no REF")
	env.TimeoutFlag(cmd.Flags(), &timeout)
	return cmd
}

// openAt returns the reference that arg stands for. It has the daemon open a ticket, which also tells a name.
func (a *app) openAt(ctx context.Context, c *control.Client, arg string) (ref, name string, _ error) {
	if !isTicket(arg) {
		return arg, "", nil
	}
	text, err := a.Ticket(arg)
	if err != nil {
		return "", "", err
	}
	t, below, err := env.ParseTicket(text)
	if err != nil {
		return "", "", err
	}
	s, err := c.OpenTicket(ctx, t.String())
	s = env.Narrow(s, below)
	return s.Cid, s.Name, err
}

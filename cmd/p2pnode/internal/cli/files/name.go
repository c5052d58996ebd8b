package files

import (
	"context"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

func nameCommand(a *app) *cobra.Command {
	return env.Group("name", "Publish and resolve IPNS names, which stay when content changes",
		namePublishCommand(a), nameResolveCommand(a), nameLsCommand(a))
}

func namePublishCommand(a *app) *cobra.Command {
	var (
		o       control.PublishOptions
		timeout time.Duration
	)
	cmd := &cobra.Command{
		Use:   "publish REF",
		Short: "Point an IPNS name at content, and print the name",
		Long: "Point the IPNS name of a key at REF, and print the name. Every command that takes a REF then accepts\n" +
			"/ipns/NAME, as does the gateway. REF is not pinned: add or pin it first.\n\n" +
			"The daemon renews the record for as long as it has the key. Without a daemon or peers the record is\n" +
			"saved, and is sent once there are some.",
		Args:        cobra.ExactArgs(1),
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if isTicket(args[0]) {
				return env.Usage("a name is public, so it cannot point at a ticket: publish a CID from p2pnode add")
			}
			if o.Lifetime == 0 && cmd.Flags().Changed("lifetime") {
				return env.Usage("invalid --lifetime: a record that is valid for no time cannot be resolved")
			}
			if o.TTL == 0 && cmd.Flags().Changed("ttl") {
				o.TTL = -1
			}
			return a.With(cmd.Context(), func(b *env.Backend) error {
				r, err := b.PublishName(cmd.Context(), control.Ref{Ref: args[0], Timeout: timeout}, o)
				if err != nil {
					return err
				}
				switch {
				case !b.Online:
					a.Note("no daemon is running: the record is saved, and p2pnode daemon will send it to the network")
				case r.Pending:
					a.Note("no peer has the record yet: the daemon will send it once it has peers")
				}
				return a.Result(r, func() error { return a.Println(r.Name) })
			})
		},
	}
	f := cmd.Flags()
	f.StringVarP(&o.Key, "key", "k", node.SelfKey, "label of the key; self is the node's identity")
	f.Var((*env.DurationFlag)(&o.Lifetime), "lifetime", "how long the record stays valid after its last renewal (default 48h)")
	f.Var((*env.DurationFlag)(&o.TTL), "ttl", "how long others may cache the record (default 5m)")
	f.Uint64Var(&o.Sequence, "sequence", 0, "sequence number, above the last (default: the next)")
	f.BoolVar(&o.Unchecked, "unchecked", false, "do not check that REF can be found")
	env.TimeoutFlag(f, &timeout)
	return cmd
}

func nameResolveCommand(a *app) *cobra.Command {
	var (
		o       node.ResolveOptions
		timeout time.Duration
	)
	cmd := &cobra.Command{
		Use:         "resolve NAME",
		Short:       "Print the path that an IPNS name or a DNSLink domain points at",
		Args:        cobra.ExactArgs(1),
		Annotations: env.Reads(),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, args []string) error {
			r, err := b.ResolveName(ctx, control.Ref{Ref: args[0], Timeout: timeout}, o)
			if err != nil {
				return err
			}
			return a.Result(r, func() error { return a.Println(r.Path) })
		}),
	}
	cmd.Flags().BoolVar(&o.Fresh, "fresh", false, "ask the network even if the name is this node's, or was resolved within the last minute")
	cmd.Flags().BoolVar(&o.Once, "once", false, "do not follow a name that points at another")
	env.TimeoutFlag(cmd.Flags(), &timeout)
	return cmd
}

func nameLsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "ls",
		Short:       "List published names: name, value, sequence number, sent or pending, label",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, _ []string) error {
			return env.PrintAll(a.Env, b.Names(ctx), func(r node.NameRecord) []string {
				state := "sent"
				if r.Pending {
					state = "pending"
				}
				return []string{r.Name, r.Value, strconv.FormatUint(r.Sequence, 10), state, r.Key}
			})
		}),
	}
}

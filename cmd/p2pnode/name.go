package main

import (
	"context"
	"iter"
	"path"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

func nameCommand(a *app) *cobra.Command {
	return group("name", "Publish and resolve IPNS names, which stay when content changes",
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
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if isTicket(args[0]) {
				return usage("a name is public, so it cannot point at a ticket: publish a CID from p2pnode add")
			}
			if o.Lifetime == 0 && cmd.Flags().Changed("lifetime") {
				return usage("invalid --lifetime: a record that is valid for no time cannot be resolved")
			}
			if o.TTL == 0 && cmd.Flags().Changed("ttl") {
				o.TTL = -1
			}
			return a.with(cmd.Context(), func(b *backend) error {
				r, err := b.PublishName(cmd.Context(), control.Ref{Ref: args[0], Timeout: timeout}, o)
				if err != nil {
					return err
				}
				switch {
				case !b.online:
					a.note("no daemon is running: the record is saved, and p2pnode daemon will send it to the network")
				case r.Pending:
					a.note("no peer has the record yet: the daemon will send it once it has peers")
				}
				return a.result(r, func() error { return a.println(r.Name) })
			})
		},
	}
	f := cmd.Flags()
	f.StringVarP(&o.Key, "key", "k", node.SelfKey, "label of the key; self is the node's identity")
	f.Var((*durationFlag)(&o.Lifetime), "lifetime", "how long the record stays valid after its last renewal (default 48h)")
	f.Var((*durationFlag)(&o.TTL), "ttl", "how long others may cache the record (default 5m)")
	f.Uint64Var(&o.Sequence, "sequence", 0, "sequence number, above the last (default: the next)")
	f.BoolVar(&o.Unchecked, "unchecked", false, "do not check that REF can be found")
	timeoutFlag(f, &timeout)
	return cmd
}

func nameResolveCommand(a *app) *cobra.Command {
	var (
		o       node.ResolveOptions
		timeout time.Duration
	)
	cmd := &cobra.Command{
		Use:   "resolve NAME",
		Short: "Print the path that an IPNS name or a DNSLink domain points at",
		Args:  cobra.ExactArgs(1),
		RunE: a.onNode(func(ctx context.Context, b *backend, args []string) error {
			r, err := b.ResolveName(ctx, control.Ref{Ref: args[0], Timeout: timeout}, o)
			if err != nil {
				return err
			}
			return a.result(r, func() error { return a.println(r.Path) })
		}),
	}
	cmd.Flags().BoolVar(&o.Fresh, "fresh", false, "ask the network even if the name is this node's, or was resolved within the last minute")
	cmd.Flags().BoolVar(&o.Once, "once", false, "do not follow a name that points at another")
	timeoutFlag(cmd.Flags(), &timeout)
	return cmd
}

func nameLsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List published names: name, value, sequence number, sent or pending, label",
		Args:  cobra.NoArgs,
		RunE: a.onNode(func(ctx context.Context, b *backend, _ []string) error {
			return printAll(a, b.Names(ctx), func(r node.NameRecord) []string {
				state := "sent"
				if r.Pending {
					state = "pending"
				}
				return []string{r.Name, r.Value, strconv.FormatUint(r.Sequence, 10), state, r.Key}
			})
		}),
	}
}

// printAll prints a list, an item on each line. With --quiet, a line has only its first field.
func printAll[T any](a *app, list iter.Seq2[T, error], fields func(T) []string) error {
	return printEach(a, list, func(v T) error {
		line := fields(v)
		if a.quiet {
			line = line[:1]
		}
		return a.item(v, line...)
	})
}

// printEach prints a list item by item, and then its end. It stops at the first error.
func printEach[T any](a *app, list iter.Seq2[T, error], item func(T) error) error {
	for v, err := range list {
		if err == nil {
			err = item(v)
		}
		if err != nil {
			return err
		}
	}
	return a.end()
}

// getByName is get for a REF that begins with a name. The output is called after the name, not the CID, so that
// a later get updates it.
func (a *app) getByName(ctx context.Context, b *backend, ref string, o getOptions) error {
	r, err := b.ResolveName(ctx, control.Ref{Ref: ref, Timeout: o.timeout}, node.ResolveOptions{})
	if err != nil {
		return err
	}
	return a.get(ctx, b, r.Path, path.Base(path.Clean(ref)), o)
}

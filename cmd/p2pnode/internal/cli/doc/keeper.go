package doc

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

// docKeeperCommands returns the subcommands of doc for keepers.
func docKeeperCommands(a *app) []*cobra.Command {
	return []*cobra.Command{env.Group("keeper", "Store a private document on an always-on peer that cannot read it",
		docKeeperAddCommand(a), docKeeperLsCommand(a), docKeeperRmCommand(a), docKeeperWaitCommand(a))}
}

func docKeeperLsCommand(a *app) *cobra.Command {
	return a.docAt(env.Reads(), "ls NAME", "List a document's keepers and their addresses", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			return env.PrintEach(a.Env, b.DocKeepers(cmd.Context(), args[0]), func(k control.Keeper) error {
				return a.Item(k, append([]string{k.Peer}, k.Addrs...)...)
			})
		})
}

func docKeeperRmCommand(a *app) *cobra.Command {
	rm := a.docAt(env.Writes(), "rm NAME PEER", "Remove a keeper, which then deletes the document", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			k, err := b.RemoveKeeper(cmd.Context(), args[0], args[1])
			if err != nil {
				return err
			}
			return a.Result(k, func() error { return a.Println(k.Peer) })
		})
	rm.Long = "Remove a keeper, given by its peer ID or multiaddr. The members' daemons tell the keeper as soon as\n" +
		"it is reachable, and it deletes the document."
	return rm
}

func docKeeperAddCommand(a *app) *cobra.Command {
	var card string
	var timeout env.DurationFlag
	cmd := a.docAt(env.Writes(), "add NAME MULTIADDR...", "Add a keeper to a private document", cobra.MinimumNArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			k, err := b.AddKeeper(cmd.Context(), args[0], args[1:], card, time.Duration(timeout))
			if err != nil {
				return err
			}
			if card != "" {
				a.Note("the keeper is offered the document when it is reachable; to wait for that: %s wait %s", cmd.Parent().CommandPath(), args[0])
			}
			return a.Result(k, func() error { return a.Println(k.Peer) })
		})
	cmd.Long = "Add a keeper: a peer that stores and forwards the document and its attachments, so that members\n" +
		"need not be online together. It gets no key, but sees the members, and the times and sizes of\n" +
		"edits. Its operator must have the document's creator, or the owner who adds it, in keep_for.\n\n" +
		"Adding needs the role manage. All members learn the addresses; repeat the command when they change."
	cmd.Flags().StringVar(&card, "card", "", "the keeper's contact card; with it, the keeper need not be reachable now")
	cmd.Flags().Var(&timeout, "timeout", "give up after this long, such as 30s")
	return cmd
}

func docKeeperWaitCommand(a *app) *cobra.Command {
	var timeout env.DurationFlag
	cmd := a.docAt(env.Writes(), "wait NAME [COMMIT...]", "Wait until a keeper has the edits and attachments on disk", cobra.MinimumNArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			if err := b.DocSynced(cmd.Context(), args[0], time.Duration(timeout), args[1:]...); err != nil {
				return err
			}
			return a.End()
		})
	cmd.Long = "Wait until a keeper has on disk the given commits, by default all of this node's, and every\n" +
		"attachment that this node holds. This node can then go offline. The command fails at once if the\n" +
		"document has no keeper, or if every keeper refuses, as at a full quota."
	cmd.Flags().Var(&timeout, "timeout", "give up after this long, such as 30s")
	return cmd
}

// keeperCommands returns the top-level commands for keepers.
func keeperCommands(a *app) []*cobra.Command {
	ls := &cobra.Command{
		Use:   "ls",
		Short: "List kept documents: ID, owner, size",
		Long: "List the documents that this node stores as a keeper, by owner. The size includes attachments, and\n" +
			"counts against keep_quota and keep_owner_quota.",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, _ []string) error {
			return env.PrintEach(a.Env, b.KeptDocs(ctx), func(k control.KeptDoc) error {
				return a.Item(k, keptFields(k)...)
			})
		}),
	}
	drop := &cobra.Command{
		Use:   "drop ID",
		Short: "Delete a kept document",
		Long: "Delete a kept document and free its quota; \"p2pnode gc\" then removes its attachments. The keeper\n" +
			"refuses the document until a manager adds the keeper again. To refuse an owner for good, remove\n" +
			"the owner from keep_for.",
		Args:        cobra.ExactArgs(1),
		Annotations: env.Writes(),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, args []string) error {
			if err := b.DropKept(ctx, args[0]); err != nil {
				return err
			}
			return a.End()
		}),
	}
	return []*cobra.Command{env.Group("keeper", "Manage the documents that this node stores for others", ls, drop)}
}

func keptFields(k control.KeptDoc) []string {
	fields := []string{k.ID, k.Owner, env.Size(k.Size)}
	if k.Incomplete > 0 {
		fields = append(fields, "("+env.Count(k.Incomplete, "incomplete attachment")+")")
	}
	switch k.Blocked {
	case "quota":
		fields = append(fields, "(quota full)")
	case "unserved":
		fields = append(fields, "(owner not in keep_for)")
	}
	return fields
}

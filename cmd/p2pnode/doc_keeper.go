package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

// docKeeperCommands returns the subcommands of doc for keepers.
func docKeeperCommands(a *app) []*cobra.Command {
	ls := a.docAt("ls NAME", "List a document's keepers and their addresses", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *backend, args []string) error {
			return printEach(a, b.DocKeepers(cmd.Context(), args[0]), func(k control.Keeper) error {
				return a.item(k, append([]string{k.Peer}, k.Addrs...)...)
			})
		})
	rm := a.docAt("rm NAME PEER", "Remove a keeper, which then deletes the document", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *backend, args []string) error {
			k, err := b.RemoveKeeper(cmd.Context(), args[0], args[1])
			if err != nil {
				return err
			}
			return a.result(k, func() error { return a.println(k.Peer) })
		})
	rm.Long = "Remove a keeper, given by its peer ID or multiaddr. The members' daemons tell the keeper as soon as\n" +
		"it is reachable, and it deletes the document."
	return []*cobra.Command{group("keeper", "Store a private document on an always-on peer that cannot read it",
		docKeeperAddCommand(a), ls, rm, docKeeperWaitCommand(a))}
}

func docKeeperAddCommand(a *app) *cobra.Command {
	var card string
	var timeout durationFlag
	cmd := a.docAt("add NAME MULTIADDR...", "Add a keeper to a private document", cobra.MinimumNArgs(2),
		func(cmd *cobra.Command, b *backend, args []string) error {
			k, err := b.AddKeeper(cmd.Context(), args[0], args[1:], card, time.Duration(timeout))
			if err != nil {
				return err
			}
			if card != "" {
				a.note("the keeper is offered the document when it is reachable; to wait for that: p2pnode doc keeper wait %s", args[0])
			}
			return a.result(k, func() error { return a.println(k.Peer) })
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
	var timeout durationFlag
	cmd := a.docAt("wait NAME [COMMIT...]", "Wait until a keeper has the edits and attachments on disk", cobra.MinimumNArgs(1),
		func(cmd *cobra.Command, b *backend, args []string) error {
			if err := b.DocSynced(cmd.Context(), args[0], time.Duration(timeout), args[1:]...); err != nil {
				return err
			}
			return a.end()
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
		Args: cobra.NoArgs,
		RunE: a.onNode(func(ctx context.Context, b *backend, _ []string) error {
			return printEach(a, b.KeptDocs(ctx), func(k control.KeptDoc) error {
				return a.item(k, keptFields(k)...)
			})
		}),
	}
	drop := &cobra.Command{
		Use:   "drop ID",
		Short: "Delete a kept document",
		Long: "Delete a kept document and free its quota; \"p2pnode gc\" then removes its attachments. The keeper\n" +
			"refuses the document until a manager adds the keeper again. To refuse an owner for good, remove\n" +
			"the owner from keep_for.",
		Args: cobra.ExactArgs(1),
		RunE: a.onNode(func(ctx context.Context, b *backend, args []string) error {
			if err := b.DropKept(ctx, args[0]); err != nil {
				return err
			}
			return a.end()
		}),
	}
	return []*cobra.Command{group("keeper", "Manage the documents that this node stores for others", ls, drop)}
}

func keptFields(k control.KeptDoc) []string {
	fields := []string{k.ID, k.Owner, size(k.Size)}
	if k.Incomplete > 0 {
		fields = append(fields, "("+count(k.Incomplete, "incomplete attachment")+")")
	}
	switch k.Blocked {
	case "quota":
		fields = append(fields, "(quota full)")
	case "unserved":
		fields = append(fields, "(owner not in keep_for)")
	}
	return fields
}

// keeperSettings adds the keeper's settings to the options of a node that a command opens itself, so that it reports
// on kept documents as the daemon would. An invalid configuration is reported by storageMax.
func (a *app) keeperSettings(o node.Options) node.Options {
	if c, err := a.effective(); err == nil {
		c.SetKeeper(&o)
	}
	return o
}

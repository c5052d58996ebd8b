package doc

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
)

func workspaceOwnNewCommand(a *app) *cobra.Command {
	cmd := a.docAt(env.Writes(), "own-new WORKSPACE", "Own the documents that members create from now on", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			return a.ended(b.OwnNewInWorkspace(cmd.Context(), args[0]))
		})
	cmd.Long = "Make the workspace's owners own the documents that members create from now on, so that removing their\n" +
		"creators needs no recovery key. Only an owner can do this, and it cannot be undone. Only a workspace\n" +
		"from release 0.6 or earlier needs this command."
	return cmd
}

func workspaceOwnershipCommand(a *app) *cobra.Command {
	cmd := a.docAt(env.Reads(), "ownership WORKSPACE", "Print who owns new documents, and list those that members own", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			o, err := b.WorkspaceOwnership(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			owner := "creator"
			if o.OwnsNew {
				owner = "workspace"
			}
			return a.Result(o, func() error { return cmp.Or(a.Println(owner), a.printDocs("owned", o.Owned)) })
		})
	cmd.Long = "Print who owns new documents: \"workspace\" or \"creator\". Then print \"owned ID NAME\" for each document\n" +
		"on this node for which the removal of an ordinary member will need the recovery key."
	return cmd
}

package doc

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

func workspaceCommand(a *app) *cobra.Command {
	cmd := env.Group("workspace", "Share many private documents with the same members", workspaceCreateCommand(a), workspaceKeeperCommand(a),
		workspaceLeaveCommand(a), workspaceTakeOverCommand(a), workspaceOwnNewCommand(a), workspaceOwnershipCommand(a))
	cmd.Long = "A workspace is a set of private documents with the same members, keepers and recovery key. The commands\n" +
		"of \"p2pnode doc\" take one of its documents by ID or as WORKSPACE/NAME, and fetch it if need be."
	cmd.AddCommand(workspaceExportCommand(a), workspaceImportCommand(a), workspaceCatchUpCommand(a))
	cmd.AddCommand(workspaceListCommands(a)...)
	cmd.AddCommand(workspaceChangeCommands(a)...)
	cmd.AddCommand(workspaceTrashCommands(a)...)
	cmd.AddCommand(workspaceTwinCommands(a)...)
	cmd.AddCommand(workspaceAboutCommands(a)...)
	cmd.AddCommand(workspaceMemberCommands(a)...)
	return cmd
}

// forIndex turns a command of documents into one of workspaces. It works as it is, since a workspace has the name,
// tickets, members and keepers of its index, which is a private document.
func forIndex(cmd *cobra.Command, use, short, long string) *cobra.Command {
	cmd.Use, cmd.Short, cmd.Long, cmd.Aliases = use, short, long, nil
	return cmd
}

func workspaceCreateCommand(a *app) *cobra.Command {
	var card string
	var ownNew bool
	cmd := a.docNew("create WORKSPACE", "Create a workspace, and print its ID and recovery key", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			if card == "" && cmd.Flags().Changed("recovery") {
				return env.Usage("--recovery is empty: pass the card of a recovery key")
			}
			index, err := b.CreateWorkspace(cmd.Context(), args[0], card)
			if err != nil || !ownNew {
				return a.created(index, err)
			}

			// A daemon of release 0.6 must be told. The workspace exists now, so its recovery key is printed in any case.
			if err := b.OwnNewInWorkspace(cmd.Context(), index.ID); err != nil {
				return cmp.Or(a.created(index, nil), fmt.Errorf("the workspace was created, but needs \"p2pnode workspace own-new\": %w", err))
			}
			return a.created(index, nil)
		})
	cmd.Long = "Create a workspace, which this device owns, and print its ID. The recovery key is printed once: on\n" +
		"standard error, or as recovery_key with --json. You need it to replace an owner. Anyone with a copy\n" +
		"can read all documents, future ones too, and take the workspace over."
	cmd.Flags().StringVar(&card, "recovery", "", "use the recovery key with this `CARD` instead of a new one")
	cmd.Flags().BoolVar(&ownNew, "own-new", false, "own the documents that members create, as every new workspace does")
	return cmd
}

func workspaceListCommands(a *app) []*cobra.Command {
	printDoc := func(d control.WorkspaceDoc) error { return a.Item(d, d.ID, cmp.Or(d.Name, "-")) }
	ls := a.docAt(env.Reads(), "ls [WORKSPACE]", "List the workspaces, or the documents of one: ID, name", cobra.MaximumNArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			if len(args) == 1 {
				return env.PrintEach(a.Env, b.WorkspaceDocs(cmd.Context(), args[0]), printDoc)
			}
			return env.PrintEach(a.Env, b.Workspaces(cmd.Context()), func(d control.Doc) error {
				a.noteRemoved(d)
				return a.Item(d, d.ID, cmp.Or(d.Name, "-"))
			})
		})

	watch := a.docAt(env.Reads(), "watch WORKSPACE", "Print each document that arrives or changes: ID, name", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			return env.PrintEach(a.Env, b.WatchWorkspace(cmd.Context(), args[0]), printDoc)
		})
	watch.Long = "Print the ID and name of each document that arrives or changes. The workspace's own ID stands for a\n" +
		"change of its list or its members, and comes once at the start."
	return []*cobra.Command{ls, watch}
}

func workspaceChangeCommands(a *app) []*cobra.Command {
	add := a.docAt(env.Writes(), "add WORKSPACE NAME", "Create a document in a workspace and print its ID", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			d, err := b.AddToWorkspace(cmd.Context(), args[0], args[1])
			if err != nil {
				return err
			}
			return a.Result(d, func() error { return a.Println(d.ID) })
		})
	rename := a.docAt(env.Writes(), "rename WORKSPACE NAME NEW", "Rename a document for all members", cobra.ExactArgs(3),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			return a.ended(b.RenameInWorkspace(cmd.Context(), args[0], args[1], args[2]))
		})
	unlist := a.docAt(env.Writes(), "unlist WORKSPACE NAME", "Give up a listed document that no member has", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			return a.ended(b.UnlistInWorkspace(cmd.Context(), args[0], args[1]))
		})

	var force bool
	forget := a.docAt(env.Writes(), "forget WORKSPACE", "Delete a workspace and its documents from this node", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			if force {
				return a.ended(b.ForceForgetWorkspace(cmd.Context(), args[0]))
			}
			return a.ended(b.ForgetWorkspace(cmd.Context(), args[0]))
		})
	forget.Long = "Delete a workspace and its documents from this node. The device stays a member until a manager\n" +
		"removes it.\n\n" + forgetHelp
	forget.Flags().BoolVar(&force, "force", false, forgetForceUsage)
	return []*cobra.Command{add, rename, unlist, forget}
}

// ended ends a command without output.
func (a *app) ended(err error) error {
	if err != nil {
		return err
	}
	return a.End()
}

func workspaceKeeperCommand(a *app) *cobra.Command {
	var timeout env.DurationFlag
	wait := a.docAt(env.Writes(), "wait WORKSPACE", "Wait until a keeper has all documents and attachments on disk", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			return a.ended(b.WaitWorkspaceKept(cmd.Context(), args[0], time.Duration(timeout)))
		})
	wait.Flags().Var(&timeout, "timeout", "give up after this long, such as 30s")

	return env.Group("keeper", "Store a workspace on an always-on peer that cannot read it", wait,
		forIndex(docKeeperAddCommand(a), "add WORKSPACE MULTIADDR...", "Add a keeper to all present and future documents",
			"Add a keeper, as \"p2pnode doc keeper add\" does. Its keep_for needs only the workspace's owner, whose\n"+
				"quota all documents then use. They follow in the background: see \"p2pnode workspace keeper wait\"."),
		forIndex(docKeeperLsCommand(a), "ls WORKSPACE", "List a workspace's keepers and their addresses", ""),
		forIndex(docKeeperRmCommand(a), "rm WORKSPACE PEER", "Remove a keeper, which then deletes the documents", ""))
}

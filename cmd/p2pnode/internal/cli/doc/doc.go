// Package doc has the commands for documents, and for their workspaces, devices and keepers.
package doc

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

// app is the environment of these commands.
type app struct{ *env.Env }

// Commands returns the commands of this package.
func Commands(e *env.Env) []*cobra.Command {
	a := &app{e}
	return slices.Concat([]*cobra.Command{docCommand(a), workspaceCommand(a)}, membersCommands(a), deviceCommands(a), keeperCommands(a))
}

func docCommand(a *app) *cobra.Command {
	cmd := env.Group("doc", "Create, share and edit collaborative documents (CRDTs)",
		docCreateCommand(a), docOpenCommand(a), docLsCommand(a), docGetCommand(a), docAtCommand(a), docSetCommand(a), docRmCommand(a), docEditCommand(a),
		docWatchCommand(a), docLogCommand(a), docShareCommand(a), docWritersCommand(a),
		docExportCommand(a), docImportCommand(a), docForgetCommand(a), docCompactCommand(a), docForkCommand(a), docCopyCommand(a), docRebuildCommand(a),
		docConfirmCommand(a))
	cmd.AddCommand(slices.Concat(docMembersCommands(a), docKeeperCommands(a), docAttachCommands(a), docValuesCommands(a))...)
	return cmd
}

// docAt makes a command about one document, whose first argument is its name or ID.
func (a *app) docAt(effect env.Effect, use, short string, args cobra.PositionalArgs, f func(cmd *cobra.Command, b *env.Backend, args []string) error) *cobra.Command {
	return &cobra.Command{Use: use, Short: short, Args: args, Annotations: effect, RunE: func(cmd *cobra.Command, args []string) error {
		return a.With(cmd.Context(), func(b *env.Backend) error { return f(cmd, b, args) })
	}}
}

// docNew is docAt for a command that adds a document. Like add, it creates the repo if needed.
func (a *app) docNew(use, short string, args cobra.PositionalArgs, f func(cmd *cobra.Command, b *env.Backend, args []string) error) *cobra.Command {
	return &cobra.Command{Use: use, Short: short, Args: args, Annotations: env.Writes(), RunE: func(cmd *cobra.Command, args []string) error {
		return a.WithMade(cmd.Context(), func(b *env.Backend) error { return f(cmd, b, args) })
	}}
}

// noteRecoverable says how to get back work that a removal has taken out of a document, and how to edit it again.
func (a *app) noteRecoverable(d control.Doc) {
	a.noteLostWork(d)
	a.noteLateWork(d.LateWork)
	a.noteUnconfirmed(d)
	fork := "fork"
	if d.Private {
		fork = "fork --private"
	}
	for _, heads := range d.Recoverable {
		a.Note("the removal of a member may have voided edits in %s; to recover the earlier version: p2pnode doc %s %s NEW %s",
			cmp.Or(d.Name, d.ID), fork, d.ID, strings.Join(heads, " "))
	}
}

// noteRemoved says that a document no longer syncs.
func (a *app) noteRemoved(d control.Doc) {
	if d.RemovedBy != "" {
		a.Note("this device was removed from %s by %s, and shows the content from before; ask a manager for a new invitation",
			cmp.Or(d.Name, d.ID), d.RemovedBy)
	}
}

// noteLocked says that a document's content is incomplete.
func (a *app) noteLocked(doc string, locked int) {
	if locked > 0 {
		a.Note("%s has %s that this device has no key for, so its content is incomplete; members receive the key at their next sync with a writer",
			doc, env.Count(locked, "commit"))
	}
}

// checkRecoverable prints the notes above for a command whose answer lacks the document. It returns the
// number of locked commits. The command reports any error itself.
func (a *app) checkRecoverable(ctx context.Context, b *env.Backend, doc string) (locked int) {
	if a.Quiet && !a.JSON {
		return 0
	}
	d, err := b.OpenDoc(ctx, doc, "", 0)
	if err != nil {
		return 0
	}
	a.noteRecoverable(d)
	a.noteRemoved(d)
	a.noteLocked(doc, d.Locked)
	return d.Locked
}

func docLsCommand(a *app) *cobra.Command {
	cmd := a.docAt(env.Reads(), "ls [TEXT]", "List documents: ID, commits, name, whether private", cobra.MaximumNArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			for d, err := range b.MatchDocs(cmd.Context(), strings.Join(args, "")) {
				if err != nil {
					return err
				}
				fields := []string{d.ID, strconv.Itoa(d.Commits), d.Name}
				if d.Private {
					fields = append(fields, "(private)")
				}
				if d.Workspace {
					fields = append(fields, "(workspace)")
				}
				if err := a.Item(d, fields...); err != nil {
					return err
				}
				if d.Damaged != "" {
					a.Note("%s", env.Display(d.Damaged))
				}
				a.noteTicket(d)
				a.noteRemoved(d)
				a.noteRecoverable(d)
			}
			return a.End()
		})
	cmd.Long = "List this node's documents by name: the ID, the number of commits, the name, and \"(private)\" for a\n" +
		"private document. With TEXT, list those whose name contains it or whose ID begins with it."
	return cmd
}

// pathOf returns the document and the path of the arguments NAME [/PATH].
func pathOf(args []string) control.DocPath {
	at := control.DocPath{Doc: args[0]}
	if len(args) > 1 {
		at.Path = args[1]
	}
	return at
}

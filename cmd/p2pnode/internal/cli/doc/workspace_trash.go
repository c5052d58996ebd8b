package doc

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

func workspaceTrashCommands(a *app) []*cobra.Command {
	remove := a.docAt(env.Writes(), "delete WORKSPACE NAME", "Move a document into the trash of all members", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			return a.ended(b.DeleteInWorkspace(cmd.Context(), args[0], args[1]))
		})
	remove.Long = "Move a document into the trash of all members. Its name is free at once, and its ID still opens it.\n" +
		"Each daemon drops it 30 days after it first saw the deletion; \"p2pnode gc\" then frees its attachments."

	trash := a.docAt(env.Reads(), "trash WORKSPACE", "List the deleted documents: ID, earliest expiry, name", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			return env.PrintEach(a.Env, b.WorkspaceTrash(cmd.Context(), args[0]), func(d control.DeletedDoc) error {
				if d.By != nil && !a.JSON {
					a.Note("%s was %s", env.Display(cmp.Or(d.Name, d.ID)), deletion(d))
				}
				if d.Spared {
					a.noteSpared(d)
					return a.Item(d, d.ID, "spared", cmp.Or(d.Name, "-"))
				}
				return a.Item(d, d.ID, d.Expires.Format(time.RFC3339), cmp.Or(d.Name, "-"))
			})
		})

	restore := a.docAt(env.Writes(), "restore WORKSPACE NAME", "Bring a document back from the trash and print its ID", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			d, err := b.RestoreInWorkspace(cmd.Context(), args[0], args[1])
			if err != nil {
				return err
			}
			return a.Result(d, func() error { return a.Println(d.ID) })
		})

	purge := a.docAt(env.Writes(), "purge WORKSPACE NAME...", "Destroy documents in the trash now, for all members and keepers", cobra.MinimumNArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			return a.ended(b.PurgeInWorkspace(cmd.Context(), args[0], args[1:]...))
		})
	purge.Long = "Destroy documents that are in the trash, with their merged twins. Each member and keeper drops them as\n" +
		"soon as it hears of this, and nothing restores them. It needs the role manage.\n\n" +
		"A member with edits that the deleter lacked keeps the document, which its trash lists as spared.\n" +
		"That member discards it with this command, whatever its role."
	return []*cobra.Command{remove, trash, restore, purge}
}

// deletion says who has deleted a document, and when.
func deletion(d control.DeletedDoc) string {
	if d.By == nil {
		return "deleted"
	}
	return fmt.Sprintf("deleted by %s at %s", cmp.Or(d.By.Person, d.By.Device), d.By.Time.Format(time.RFC3339))
}

// noteDeleted tells the reader or editor of a document that it is in the trash.
func (a *app) noteDeleted(d control.Doc) {
	if d.Deleted != nil {
		a.Note("this document is in the trash, %s; no edit restores it: p2pnode workspace restore WORKSPACE %s", deletion(*d.Deleted), d.ID)
	}
}

func (a *app) noteSpared(d control.DeletedDoc) {
	a.Note("%s stays in the trash for edits of this node that its deleter lacked; save them with p2pnode doc copy, and then purge it", d.ID)
}

// noteAllSpared tells of the work that only this node's trash has, which "complete" or "delivered" would otherwise hide.
func (a *app) noteAllSpared(ctx context.Context, b *env.Backend, workspace string) {
	for d := range b.WorkspaceTrash(ctx, workspace) { // the command's own request reports a failure
		if d.Spared {
			a.noteSpared(d)
		}
	}
}

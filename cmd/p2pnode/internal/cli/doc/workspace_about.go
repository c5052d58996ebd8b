package doc

import (
	"cmp"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

func workspaceAboutCommands(a *app) []*cobra.Command {
	title := a.docAt(env.Reads(), "title WORKSPACE", "Print the title that all members see", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			t, err := b.WorkspaceTitle(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return a.Result(t, func() error { return a.Println(t.Title) })
		})
	retitle := a.docAt(env.Writes(), "retitle WORKSPACE TITLE", "Set the title that all members see", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			return a.ended(b.SetWorkspaceTitle(cmd.Context(), args[0], args[1]))
		})

	former := a.docAt(env.Reads(), "former WORKSPACE", "List the former members: person, name", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			return env.PrintEach(a.Env, b.FormerMembers(cmd.Context(), args[0]), func(m control.FormerMember) error {
				return a.Item(m, m.Person, cmp.Or(m.Name, "-"))
			})
		})
	creator := a.docAt(env.Reads(), "creator WORKSPACE NAME", "Print who has created a document: person, device, time", cobra.ExactArgs(2),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			c, err := b.CreatorInWorkspace(cmd.Context(), args[0], args[1])
			if err != nil {
				return err
			}
			return a.Result(c, func() error { return a.Println(cmp.Or(c.Person, "-"), c.Device, c.Time.Format(time.RFC3339)) })
		})
	return []*cobra.Command{title, retitle, former, creator, workspaceDeliveryCommand(a), workspaceWaitCommand(a)}
}

func workspaceDeliveryCommand(a *app) *cobra.Command {
	cmd := a.docAt(env.Reads(), "delivery WORKSPACE", "List the documents of which only this node has edits or attachments", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			a.noteAllSpared(cmd.Context(), b, args[0])
			d, err := b.WorkspaceDelivery(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return a.Result(d, func() error { return a.printDelivery(d) })
		})
	cmd.Long = "Ask the connected members and keepers what they have. Print \"undelivered ID NAME\" for each document\n" +
		"whose edits none confirms, and \"unsent ID NAME\" for each with an attachment that no other device is\n" +
		"known to have. If there is neither, print \"delivered\". Documents in the trash are left out."
	return cmd
}

func (a *app) printDelivery(d control.WorkspaceDelivery) error {
	if d.Delivered {
		return a.Println("delivered")
	}
	return cmp.Or(a.printDocs("undelivered", d.Undelivered), a.printDocs("unsent", d.Unsent))
}

// printDocs prints a line for each document, which begins with a word.
func (a *app) printDocs(word string, docs []control.WorkspaceDoc) error {
	for _, d := range docs {
		if err := a.Println(word, d.ID, cmp.Or(d.Name, "-")); err != nil {
			return err
		}
	}
	return nil
}

func workspaceWaitCommand(a *app) *cobra.Command {
	var timeout env.DurationFlag
	cmd := a.docAt(env.Writes(), "wait WORKSPACE", "Wait until other members or keepers have all edits and attachments", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			return a.ended(b.WaitWorkspaceDelivered(cmd.Context(), args[0], time.Duration(timeout)))
		})
	cmd.Long = "Wait until other members or keepers have the edits and attachments of all documents outside the trash.\n" +
		"A member fetches an attachment only to read it. So in a workspace without a keeper, the command delivers\n" +
		"the edits, and then fails if an attachment is only on this node."
	cmd.Flags().Var(&timeout, "timeout", "give up after this long, such as 30s")
	return cmd
}

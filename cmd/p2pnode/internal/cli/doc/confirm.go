package doc

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

func docConfirmCommand(a *app) *cobra.Command {
	var all bool
	args := func(cmd *cobra.Command, args []string) error {
		if all {
			return cobra.NoArgs(cmd, args)
		}
		return cobra.ExactArgs(1)(cmd, args)
	}
	cmd := a.docAt(env.Writes(), "confirm [NAME]", "Accept the members after a restore or a void removal, and edit again", args,
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			if all {
				return a.confirmRestored(cmd.Context(), b)
			}
			return a.confirm(cmd.Context(), b, args[0])
		})
	cmd.Long = "Accept the present members of a private document or workspace, and print its ID. This device\n" +
		"refuses edits while they may include someone whom you take for removed: after a restore, and after\n" +
		"a concurrent promotion or a recovery has voided a removal. Check them first with \"p2pnode doc members\".\n\n" +
		"A restored document needs no confirmation once it has synced with a keeper or all other members."
	cmd.Flags().BoolVar(&all, "all", false, "confirm every restored document and workspace that has no void removal")
	return cmd
}

func (a *app) confirm(ctx context.Context, b *env.Backend, doc string) error {
	c, err := b.ConfirmDoc(ctx, doc)
	if err != nil {
		return err
	}
	if c.Ended != nil {
		for _, device := range c.Ended.VoidRemovals {
			a.Warn("%s stays a member, and reads your edits", device)
		}
	}
	return a.Item(c, c.ID)
}

// confirmRestored leaves out a void removal, which the user must know of before accepting it.
func (a *app) confirmRestored(ctx context.Context, b *env.Backend) error {
	var ids []string
	for d, err := range b.Docs(ctx) {
		switch u := d.Unconfirmed; {
		case err != nil:
			return err
		case u != nil && len(u.VoidRemovals) == 0:
			ids = append(ids, d.ID)
		default:
			a.noteUnconfirmed(d)
		}
	}
	for _, id := range ids {
		if err := a.confirm(ctx, b, id); err != nil {
			return err
		}
	}
	return nil
}

// noteUnconfirmed says why a document takes no edits.
func (a *app) noteUnconfirmed(d control.Doc) {
	if e := unconfirmed(cmp.Or(d.Name, d.ID), d.Unconfirmed); e != nil {
		a.Note("%s; %s", e.Message, e.Hint)
	}
}

// unconfirmed returns the error that describes such a state, or nil.
func unconfirmed(name string, u *control.Unconfirmed) *control.Error {
	switch {
	case u == nil:
		return nil
	case len(u.VoidRemovals) > 0:
		return &control.Error{Code: control.CodePartial,
			Message: fmt.Sprintf("%s is read-only here, since the removal of %s is void", name, u.VoidRemovals[0]),
			Hint:    "ask a higher role to repeat it, after a recovery with doc reapply, or accept the member: p2pnode doc confirm " + name}
	}
	return &control.Error{Code: control.CodePartial, Retryable: true,
		Message: fmt.Sprintf("%s is read-only here, since its backup may lack a removal", name),
		Hint:    fmt.Sprintf("sync with a keeper or %s, or check the members and run: p2pnode doc confirm %s", env.Count(len(u.Awaited), "more device"), name)}
}

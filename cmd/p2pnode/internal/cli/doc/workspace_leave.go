package doc

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

func workspaceLeaveCommand(a *app) *cobra.Command {
	var o control.LeaveOptions
	var timeout env.DurationFlag
	cmd := a.docAt(env.Writes(), "leave WORKSPACE", "Deliver your edits, ask to be removed, and forget the workspace", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			o.Timeout = time.Duration(timeout)
			left, err := b.LeaveWorkspace(cmd.Context(), args[0], o)
			if err != nil {
				return err
			}
			if !left.Asked {
				a.Warn("no writer has taken this reader's request to be removed, so the device is still a member; tell a manager")
			}
			if len(left.Owned) > 0 {
				a.Note("after your removal, ask an owner to take over your documents: p2pnode workspace settle WORKSPACE --key-file FILE")
			}
			return a.Result(left, func() error { return a.printDocs("owned", left.Owned) })
		})
	cmd.Long = "Wait until another member or a keeper has all your edits and your request to be removed, and then\n" +
		"delete the workspace from this node. A manager's daemon removes you; for a manager it takes an owner's.\n" +
		"Print \"owned ID NAME\" for each document that you own, which then needs the recovery key.\n\n" +
		"The command fails if only this node is known to have an attachment, or edits in the trash.\n" +
		"For a reader it also fails if no writer is online to take the request."
	cmd.Flags().BoolVar(&o.Force, "force", false, "give up attachments and edits in the trash that only this node has, and a reader's request")
	cmd.Flags().Var(&timeout, "timeout", "give up after this long, such as 30s")
	return cmd
}

func workspaceTakeOverCommand(a *app) *cobra.Command {
	cmd := a.withKeyFile("take-over WORKSPACE OWNER --key-file FILE", "Become the owner, and remove the present one", 2,
		func(cmd *cobra.Command, b *env.Backend, args []string, key string) error {
			if key == "" {
				return env.Usage("--key-file is missing: only the recovery key replaces an owner")
			}
			r, err := b.TakeOverWorkspace(cmd.Context(), args[0], args[1], key)
			if err != nil {
				return err
			}
			return a.removedFrom(b, args[0], r)
		})
	cmd.Long = "Make this member an owner by the recovery key, and remove the present owner as \"p2pnode workspace\n" +
		"revoke\" does, after waiting for their edits. The former owner must destroy all copies of the key."
	return cmd
}

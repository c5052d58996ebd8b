package doc

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

func workspaceMemberCommands(a *app) []*cobra.Command {
	return []*cobra.Command{
		forIndex(docShareCommand(a), "share WORKSPACE", "Print a ticket that invites a person to all documents",
			"Print a ticket for \"p2pnode workspace join\". It gives one device the role in all present and future\n"+
				"documents, within seven days and while this node is reachable. The removal of any member cancels it."),
		forIndex(docInviteCommand(a), "invite WORKSPACE CARD", "Invite a device to all documents by its contact card",
			"Give a device a role in all present and future documents, by the card that \"p2pnode card\" prints there.\n"+
				"The device need not be online. It passes the printed ticket to \"p2pnode workspace join\". The daemon\n"+
				"grants the documents in the background; \"p2pnode workspace settle\" waits for that."),
		forIndex(docOpenCommand(a), "join TICKET", "Join a workspace by its ticket",
			"Join a workspace, and print its ID. --name gives it a local name. The daemon then fetches the\n"+
				"documents, first those that you use. With -, the ticket is read from standard input."),
		forIndex(docWritersCommand(a), "members WORKSPACE", "List the members of a workspace", ""),
		forIndex(docRoleCommand(a), "role WORKSPACE MEMBER ROLE", "Change a person's role in all documents: read, write, manage or owner",
			"Change the role of a person, as \"p2pnode doc role\" does. A person who becomes a reader keeps the\n"+
				"documents that they own until \"p2pnode workspace settle\" has had the recovery key."),
		forIndex(docRecoverCommand(a), "recover [WORKSPACE] --key-file FILE", "Replace the lost or stolen owner of a workspace",
			"Make this device an owner of a workspace and of all its documents, as \"p2pnode doc recover\" does for\n"+
				"one. \"p2pnode workspace status\" then lists the documents that it could not fetch. Once a member is back,\n"+
				"\"p2pnode doc reapply WORKSPACE --key-file FILE\" gets those, and the lost device's last removals."),
		workspaceRevokeCommand(a), workspaceStatusCommand(a), workspaceSettleCommand(a),
	}
}

// withKeyFile makes a command with a number of arguments that may be given the recovery key. Without one, key is "".
func (a *app) withKeyFile(use, short string, count int, f func(cmd *cobra.Command, b *env.Backend, args []string, key string) error) *cobra.Command {
	var file string
	args := func(cmd *cobra.Command, args []string) error {
		return cmp.Or(refuseKeyArgs(append(args, file)...), cobra.ExactArgs(count)(cmd, args))
	}
	cmd := a.docAt(env.Writes(), use, short, args, func(cmd *cobra.Command, b *env.Backend, args []string) error {
		if file == "" {
			return f(cmd, b, args, "")
		}
		key, err := a.readRecoveryKey(file)
		if err != nil {
			return err
		}
		return f(cmd, b, args, key.String())
	})
	cmd.Flags().StringVar(&file, "key-file", "", "read the recovery key from this `FILE` (- for standard input)")
	return cmd
}

func workspaceRevokeCommand(a *app) *cobra.Command {
	var o control.RevokeOptions
	cmd := a.withKeyFile("revoke WORKSPACE MEMBER", "Remove a person from all documents", 2,
		func(cmd *cobra.Command, b *env.Backend, args []string, key string) error {
			r, err := b.RevokeInWorkspaceWith(cmd.Context(), args[0], args[1], key, o)
			if err != nil {
				return err
			}
			return a.removedFrom(b, args[0], r)
		})
	cmd.Long = "Remove a person from all documents, as \"p2pnode doc revoke\" does for one. Only the recovery key, on an\n" +
		"owner's device, takes away the documents that the person owns: see \"p2pnode workspace ownership\".\n\n" +
		"The command ends as \"p2pnode workspace status\" does. A pending document takes no edits on devices that\n" +
		"know of the removal, so the person reads nothing new there either.\n\n" +
		"--cut takes commits of the workspace and of any of its documents, as \"p2pnode doc log\" prints them. In a\n" +
		"document with none of them, it discards the edits that the person's first removal had not seen."
	revokeFlags(cmd.Flags(), &o)
	return cmd
}

// removedFrom prints the outcome of a removal from a workspace.
func (a *app) removedFrom(b *env.Backend, workspace string, r control.WorkspaceRemoval) error {
	if !b.Online {
		a.Note("no daemon is running; the other members learn of the removal when it starts: p2pnode daemon")
	}
	a.noteMissing(r.Missing)
	err := a.Result(r, func() error { return cmp.Or(a.printRemoval(r.Removal), a.printPending(r.WorkspaceStatus)) })
	return cmp.Or(err, incomplete(workspace, r.WorkspaceStatus))
}

func workspaceStatusCommand(a *app) *cobra.Command {
	cmd := a.docAt(env.Reads(), "status WORKSPACE", "Show how sync goes, and the documents that a change of members has not reached", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *env.Backend, args []string) error {
			a.noteAllSpared(cmd.Context(), b, args[0])
			s, err := b.WorkspaceStatus(cmd.Context(), args[0])
			a.notePeers(s.Peers)
			return a.settled(args[0], s, err)
		})
	cmd.Long = "Print \"complete\" if all documents have the workspace's members on this node. Otherwise print\n" +
		"\"pending ID NEED NAME\" for each that has not, and exit with 3. So does \"void DEVICE ROLE\", for a member\n" +
		"whose removal or demotion by this device a concurrent change of members has voided.\n\n" +
		"Standard error gets a line for each other member's device and keeper: its last contact, the number of\n" +
		"documents in which it is behind, and any error with its remedy. With --json they are in \"peers\"."
	return cmd
}

func workspaceSettleCommand(a *app) *cobra.Command {
	var force bool
	cmd := a.withKeyFile("settle WORKSPACE", "Pass all changes of members on to the documents now", 1,
		func(cmd *cobra.Command, b *env.Backend, args []string, key string) error {
			s, err := b.SettleWorkspace(cmd.Context(), args[0], key, force)
			return a.settled(args[0], s, err)
		})
	cmd.Long = "Catch up with the connected members, give all documents the workspace's members, and end as\n" +
		"\"p2pnode workspace status\" does. The daemon does all this by itself, but has no recovery key.\n\n" +
		"--force gives up on a device that is gone for good. It takes the part of a document that has arrived\n" +
		"for the whole. With the recovery key, it also undoes any removal that this node has not heard of."
	cmd.Flags().BoolVar(&force, "force", false, "stop waiting for commits that will never arrive")
	return cmd
}

// settled prints a status, unless it comes with an error.
func (a *app) settled(workspace string, s control.WorkspaceStatus, err error) error {
	if err != nil {
		return err
	}
	a.noteLostWork(control.Doc{ID: workspace, LostWork: s.LostWork})
	a.noteLateWork(s.LateWork)
	err = cmp.Or(a.Result(s, func() error { return a.printPending(s) }), voided(s.VoidRemovals), incomplete(workspace, s))
	if e := unconfirmed(workspace, s.Unconfirmed); e != nil && err == nil {
		return e
	}
	a.noteUnconfirmed(control.Doc{ID: workspace, Unconfirmed: s.Unconfirmed})
	return err
}

// voided returns the error for removals that have not held, or nil.
func voided(members []control.Member) error {
	if len(members) == 0 {
		return nil
	}
	m := members[0]
	return &control.Error{Code: control.CodePartial,
		Message: fmt.Sprintf("your removal or demotion of %s is void: after a concurrent change of members, that device has the role %s and reads on", m.Author, m.Role),
		Hint:    "ask a higher role to repeat it; to keep the member, that role lowers the member's role and raises it again: p2pnode workspace role WORKSPACE MEMBER ROLE"}
}

func (a *app) printPending(s control.WorkspaceStatus) error {
	if s.Complete {
		return a.Println("complete")
	}
	for _, m := range s.VoidRemovals {
		if err := a.Println("void", m.Author, m.Role); err != nil {
			return err
		}
	}
	if s.Unconfirmed != nil {
		if err := a.Println("unconfirmed"); err != nil {
			return err
		}
	}
	for _, d := range s.Pending {
		if err := a.Println("pending", d.ID, d.Need, cmp.Or(d.Name, "-")); err != nil {
			return err
		}
	}
	return nil
}

// incomplete returns the error for pending documents, with the remedy for the first, or nil.
func incomplete(workspace string, s control.WorkspaceStatus) error {
	if len(s.Pending) == 0 {
		return nil
	}
	hint := "keep the daemon running until it has synced with an owner, or with the member who made the change"
	switch replica.Need(s.Pending[0].Need) {
	case replica.NeedKey:
		hint = "on an owner's device: p2pnode workspace settle WORKSPACE --key-file FILE"
	case replica.NeedCopy:
		hint = fmt.Sprintf("a demotion or removal has voided the document's entry; save its content: p2pnode doc fork --private %[1]s NEW; "+
			"then: p2pnode doc forget --force %[1]s", s.Pending[0].ID)
	case replica.NeedFetch:
		hint = "keep the daemon running; after a recovery: p2pnode workspace settle WORKSPACE --key-file FILE; " +
			"to give up a document that no member has: p2pnode workspace unlist WORKSPACE NAME"
	}
	return &control.Error{Code: control.CodePartial, Hint: hint, Retryable: true,
		Message: fmt.Sprintf("a change of members in %s is pending for %s", workspace, env.Count(len(s.Pending), "document"))}
}

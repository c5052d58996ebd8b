package main

import (
	"cmp"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
)

func docOpenCommand(a *app) *cobra.Command {
	var name string
	var timeout time.Duration
	var waitRole bool
	cmd := a.docAt("open TICKET", "Take part in a document, given by a ticket or its ID, and print its ID; - reads it from standard input", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *backend, args []string) error {
			ticket, err := a.ticket(args[0])
			if err != nil {
				return err
			}
			var deadline time.Time
			if timeout > 0 {
				deadline = time.Now().Add(timeout)
			}
			d, err := b.OpenDoc(cmd.Context(), ticket, name, timeout)
			if err == nil && waitRole {
				d, err = a.awaitRole(cmd.Context(), b, d, deadline)
			}
			if err != nil {
				return err
			}
			a.noteTicket(d)
			a.noteRecoverable(d)
			return a.result(d, func() error { return a.println(d.ID) })
		})
	cmd.Long = "Take part in a document, given by a ticket or its ID, and print its ID. A ticket holds a secret, which others\n" +
		"on this machine can see among the arguments of a command: p2pnode doc open - reads it from standard input."
	cmd.Flags().StringVar(&name, "name", "", "name of the document here, with a ticket")
	cmd.Flags().BoolVar(&waitRole, "wait-role", false, "succeed only once the ticket's role is granted; waits for an issuer that is away")
	timeoutFlag(cmd.Flags(), &timeout)
	return cmd
}

// noteTicket tells of a role that a ticket has not brought.
func (a *app) noteTicket(d control.Doc) {
	name := display(cmp.Or(d.Name, d.ID))
	switch d.TicketState {
	case "pending":
		a.note("%s can be read, but the ticket's role is pending: the node that made the ticket is away, and the daemon gets the role when it is back", name)
	case "refused":
		a.note("%s can be read, but the ticket was refused: it is used, too old or no longer valid; ask for another one", name)
	}
}

func docShareCommand(a *app) *cobra.Command {
	var role, author string
	cmd := a.docAt("share NAME", "Print a ticket by which somebody takes part in a document", cobra.ExactArgs(1),
		func(cmd *cobra.Command, b *backend, args []string) error {
			t, err := b.ShareDoc(cmd.Context(), args[0], role, author)
			if err != nil {
				return err
			}
			return a.result(t, func() error { return a.println(t.Ticket) })
		})
	cmd.Long = "Print a ticket by which somebody takes part in a document: p2pnode doc open TICKET. With --role\n" +
		"write or manage, the first who opens it and reaches this daemon within seven days gets that role,\n" +
		"and until then reads from any member. With --author too, that author gets the role at once."
	cmd.Flags().StringVar(&role, "role", "read", "read, write or manage")
	cmd.Flags().StringVar(&author, "author", "", "public key, in hex, of who gets the role")
	return cmd
}

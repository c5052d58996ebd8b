package doc

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

type docOpenOptions struct {
	name     string
	timeout  time.Duration
	waitRole bool
	route    env.RouteFlags
}

func docOpenCommand(a *app) *cobra.Command {
	var o docOpenOptions
	cmd := &cobra.Command{
		Use:   "open TICKET",
		Short: "Join a document by ticket or ID",
		Long: "Join a document by ticket or ID, and print its ID. Opening a ticket needs no daemon and no repo,\n" +
			"but only a daemon keeps the document in sync afterwards.\n\n" +
			"A ticket contains a secret, and other users of this machine can see command arguments.\n" +
			"\"p2pnode doc open -\" reads the ticket from standard input instead.",
		Args:        env.TicketArgs(cobra.ExactArgs(1)),
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			text, err := a.Ticket(env.JoinTicket(args)[0])
			if err != nil {
				return err
			}
			open := func(b *env.Backend) error { return a.docOpen(ctx, b, text, o) }
			t, err := ticket.ParseDoc(text)
			if err != nil { // a name, an ID, or a bad ticket, which the node explains if there is a repo
				if _, absent := a.ExistingRepo(); absent != nil && ticket.KindOf(text) != ticket.None {
					return err
				}
				return a.With(ctx, open)
			}
			b, err := a.OpenForDoc(ctx, t)
			if err != nil {
				return err
			}
			return b.Use(open)
		},
	}
	cmd.Flags().StringVar(&o.name, "name", "", "local name for a document opened by ticket")
	cmd.Flags().BoolVar(&o.waitRole, "wait-role", false, "wait until the ticket's role is granted, even if the issuer is offline")
	env.TimeoutFlag(cmd.Flags(), &o.timeout)
	o.route.RegisterPortMapping(cmd.Flags())
	return cmd
}

// docOpen joins the document that text names, a ticket or an ID, and prints its ID. One timeout covers both the join
// and the optional wait for a role.
func (a *app) docOpen(ctx context.Context, b *env.Backend, text string, o docOpenOptions) error {
	var deadline time.Time
	if o.timeout > 0 {
		deadline = time.Now().Add(o.timeout)
	}
	if err := a.MapPort(ctx, b, o.route); err != nil {
		return err
	}
	d, err := b.OpenDoc(ctx, text, o.name, o.timeout)
	if err == nil && o.waitRole {
		d, err = a.awaitRole(ctx, b, d, deadline)
	}
	if err != nil {
		return err
	}
	if o.name != "" && o.name != d.Name {
		a.Note("--name has no effect, since this node already has it as %s", cmp.Or(d.Name, d.ID))
	}
	a.noteTicket(d)
	a.noteRecoverable(d)
	a.noteLocked(cmp.Or(d.Name, d.ID), d.Locked)
	if b.Online && b.Node != nil {
		a.Note("joined the document; to sync later edits, start the daemon: p2pnode daemon")
	}
	return a.Result(d, func() error { return a.Println(d.ID) })
}

// noteTicket reports a ticket whose role is pending or was refused.
func (a *app) noteTicket(d control.Doc) {
	name := env.Display(cmp.Or(d.Name, d.ID))
	switch d.TicketState {
	case "pending":
		a.Note("%s is readable, but the ticket's role is pending: the issuer is offline, and a running daemon receives the role when it is back", name)
	case "refused":
		a.Note("%s is readable, but the ticket was refused: it is already used, expired or revoked; ask the issuer for a new ticket", name)
	}
}

// rolePollPause is the time between two polls for a ticket's role.
const rolePollPause = 250 * time.Millisecond

// awaitRole returns the document once its ticket's role is granted. A zero deadline means no limit.
func (a *app) awaitRole(ctx context.Context, b *env.Backend, d control.Doc, deadline time.Time) (_ control.Doc, err error) {
	id := d.ID
	fail := func(code control.Code, cause, hint string) (control.Doc, error) {
		return d, &control.Error{Code: code, Hint: hint, Retryable: code != control.CodeAuth,
			Message: fmt.Sprintf("wait for a role in %s: %s", id, cause)}
	}

	if d.TicketState == "pending" && b.Online {
		a.Note("waiting for the ticket's issuer to come online and grant the role")
	}
	for d.TicketState == "pending" {
		switch {
		case !b.Online:
			return fail(control.CodeUnreachable, "no daemon is running", "start the daemon: p2pnode daemon")
		case !deadline.IsZero() && time.Now().After(deadline):
			return fail(control.CodeTimeout, "the ticket's issuer was not reached in time",
				"the document is readable; keep the daemon running to receive the role when the issuer is back online")
		}
		select {
		case <-ctx.Done():
			return d, context.Cause(ctx)
		case <-time.After(rolePollPause):
		}
		if d, err = b.OpenDoc(ctx, id, "", 0); err != nil {
			return d, err
		}
	}

	if d.TicketState == "refused" {
		return fail(control.CodeAuth, "the ticket is already used, expired or revoked", "the document is readable; ask the issuer for a new ticket")
	}
	return d, nil
}

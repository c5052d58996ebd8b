package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

type docOpenOptions struct {
	name     string
	timeout  time.Duration
	waitRole bool
	route    routeFlags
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
		Args: ticketArgs(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			text, err := a.ticket(joinTicket(args)[0])
			if err != nil {
				return err
			}
			open := func(b *backend) error { return a.docOpen(ctx, b, text, o) }
			t, err := ticket.ParseDoc(text)
			if err != nil { // a name, an ID, or a bad ticket, which the node explains if there is a repo
				if _, absent := a.existing(); absent != nil && ticket.KindOf(text) != ticket.None {
					return err
				}
				return a.with(ctx, open)
			}
			b, err := a.openForDoc(ctx, t)
			if err != nil {
				return err
			}
			return b.use(open)
		},
	}
	cmd.Flags().StringVar(&o.name, "name", "", "local name for a document opened by ticket")
	cmd.Flags().BoolVar(&o.waitRole, "wait-role", false, "wait until the ticket's role is granted, even if the issuer is offline")
	timeoutFlag(cmd.Flags(), &o.timeout)
	o.route.registerPortMapping(cmd.Flags())
	return cmd
}

func (a *app) docOpen(ctx context.Context, b *backend, text string, o docOpenOptions) error {
	var deadline time.Time
	if o.timeout > 0 {
		deadline = time.Now().Add(o.timeout)
	}
	if err := a.mapPort(ctx, b, o.route); err != nil {
		return err
	}
	d, err := b.OpenDoc(ctx, text, o.name, o.timeout)
	if err == nil && o.waitRole {
		d, err = a.awaitRole(ctx, b, d, deadline)
	}
	if err != nil {
		return err
	}
	a.noteTicket(d)
	a.noteRecoverable(d)
	a.noteLocked(cmp.Or(d.Name, d.ID), d.Locked)
	if b.online && b.node != nil {
		a.note("joined the document; to sync later edits, start the daemon: p2pnode daemon")
	}
	return a.result(d, func() error { return a.println(d.ID) })
}

// noteTicket tells of a role that a ticket has not brought.
func (a *app) noteTicket(d control.Doc) {
	name := display(cmp.Or(d.Name, d.ID))
	switch d.TicketState {
	case "pending":
		a.note("%s is readable, but the ticket's role is pending: the issuer is offline, and a running daemon receives the role when it is back", name)
	case "refused":
		a.note("%s is readable, but the ticket was refused: it is already used, expired or revoked; ask the issuer for a new ticket", name)
	}
}

func docShareCommand(a *app) *cobra.Command {
	var o control.DocShareOptions
	var route routeFlags
	cmd := &cobra.Command{
		Use:   "share NAME",
		Short: "Print a ticket that invites a peer to a document",
		Long: "Print a ticket for \"p2pnode doc open TICKET\". With --role write or manage, the first peer that\n" +
			"opens the ticket and reaches this node within seven days gets the role. Until then that peer can\n" +
			"read from any member. With --author, that author gets the role immediately.\n\n" +
			"Every ticket of a private document, one for reading too, works once, within seven days, and only\n" +
			"while this node is reachable. The removal of any member cancels it. \"p2pnode doc invite\" needs no\n" +
			"meeting.\n\n" +
			"A running daemon serves the document. Without a daemon, this command serves it until Ctrl-C,\n" +
			"provided that the output is a terminal, that --internet, --via or --port-mapping is given, or\n" +
			"that the internet setting is on.",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Internet = route.internet
			return a.issueTicket(cmd.Context(), &route, "share "+args[0], func(ctx context.Context, b *backend) (control.Ticket, error) {
				return b.ShareDocWith(ctx, args[0], o)
			})
		},
	}
	cmd.Flags().StringVar(&o.Role, "role", "read", "role that the ticket grants: read, write, manage or, in a private document, owner")
	cmd.Flags().StringVar(&o.Author, "author", "", "public key (hex) of the author who gets the role")
	route.register(cmd.Flags())
	return cmd
}

// issueTicket prints a ticket that this node redeems. Without a daemon it may serve until Ctrl-C: see servesDoc.
func (a *app) issueTicket(ctx context.Context, route *routeFlags, what string, issue func(context.Context, *backend) (control.Ticket, error)) error {
	share := func(ctx context.Context, b *backend) error {
		if err := route.apply(ctx, b); err != nil {
			return err
		}
		t, err := issue(ctx, b)
		if err == nil {
			err = a.result(t, func() error { return a.println(t.Ticket) })
		}
		if err == nil {
			a.noteRoute(t.Route, route)
		}
		return err
	}
	if !a.servesDoc(ctx, *route) {
		return a.with(ctx, func(b *backend) error { return explainUnserved(share(ctx, b), b, what) })
	}
	return a.servingUntil(ctx, share, func(ctx context.Context, _ *backend) error { <-ctx.Done(); return nil })
}

// explainUnserved says what to do if issuing a ticket failed because nothing serves the document.
func explainUnserved(err error, b *backend, what string) error {
	if b.online || err == nil || control.Explain(err).Code != control.CodeUnreachable {
		return err
	}
	return &control.Error{Code: control.CodeUnreachable, Retryable: true,
		Message: fmt.Sprintf("%s: no daemon is running to serve the document", what),
		Hint:    "start the daemon first: p2pnode daemon; or run this command on a terminal, where it serves until Ctrl-C"}
}

// servesDoc reports whether doc share takes the place of a missing daemon. A script that has not asked for a route
// gets an error instead, since it would wait for the command to end.
func (a *app) servesDoc(ctx context.Context, route routeFlags) bool {
	dir, err := a.existing()
	if err != nil {
		return false
	}
	if c, err := control.Dial(ctx, dir); !errors.Is(err, control.ErrNoDaemon) {
		if err == nil {
			_ = c.Close() // nothing was sent
		}
		return false
	}
	c, err := config.Load(dir)
	return err == nil && c.Internet || route.internet || len(route.Via) > 0 || route.PortMapping || isTerminal(a.stdout)
}

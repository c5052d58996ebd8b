package doc

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
)

func docShareCommand(a *app) *cobra.Command {
	var o control.DocShareOptions
	var route env.RouteFlags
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
		Args:        cobra.ExactArgs(1),
		Annotations: env.Serves(),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Internet = route.Internet
			return a.issueTicket(cmd.Context(), &route, "share "+args[0], func(ctx context.Context, b *env.Backend) (control.Ticket, error) {
				return b.ShareDocWith(ctx, args[0], o)
			})
		},
	}
	cmd.Flags().StringVar(&o.Role, "role", "read", "role that the ticket grants: read, write, manage or, in a private document, owner")
	cmd.Flags().StringVar(&o.Author, "author", "", "public key (hex) of the author who gets the role")
	route.Register(cmd.Flags())
	return cmd
}

// issueTicket prints a ticket that this node redeems. Without a daemon it may serve until Ctrl-C: see servesDoc.
func (a *app) issueTicket(ctx context.Context, route *env.RouteFlags, what string, issue func(context.Context, *env.Backend) (control.Ticket, error)) error {
	share := func(ctx context.Context, b *env.Backend) error {
		if err := route.Apply(ctx, b); err != nil {
			return err
		}
		t, err := issue(ctx, b)
		if err == nil {
			err = a.Result(t, func() error { return a.Println(t.Ticket) })
		}
		if err == nil {
			a.NoteRoute(t.Route, route)
		}
		return err
	}
	if !a.servesDoc(ctx, *route) {
		return a.With(ctx, func(b *env.Backend) error { return explainUnserved(share(ctx, b), b, what) })
	}
	return a.ServeUntil(ctx, share, func(ctx context.Context, _ *env.Backend) error { <-ctx.Done(); return nil })
}

// explainUnserved says what to do if issuing a ticket failed because nothing serves the document.
func explainUnserved(err error, b *env.Backend, what string) error {
	if b.Online || err == nil || control.Explain(err).Code != control.CodeUnreachable {
		return err
	}
	return &control.Error{Code: control.CodeUnreachable, Retryable: true,
		Message: fmt.Sprintf("%s: no daemon is running to serve the document", what),
		Hint:    "start the daemon first: p2pnode daemon; or run this command on a terminal, where it serves until Ctrl-C"}
}

// servesDoc reports whether doc share takes the place of a missing daemon. A script that has not asked for a route
// gets an error instead, since it would wait for the command to end.
func (a *app) servesDoc(ctx context.Context, route env.RouteFlags) bool {
	dir, err := a.ExistingRepo()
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
	internetByDefault := err == nil && c.Internet
	return internetByDefault || route.Internet || len(route.Via) > 0 || route.PortMapping || env.IsTerminal(a.Stdout)
}

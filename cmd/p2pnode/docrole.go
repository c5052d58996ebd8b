package main

import (
	"context"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/control"
)

// rolePollPause is the time between two questions whether a ticket's role has come.
const rolePollPause = 250 * time.Millisecond

// awaitRole returns the document once its ticket has brought a role. A zero deadline is none.
func (a *app) awaitRole(ctx context.Context, b *backend, d control.Doc, deadline time.Time) (_ control.Doc, err error) {
	id := d.ID
	fail := func(code control.Code, cause, hint string) (control.Doc, error) {
		return d, &control.Error{Code: code, Hint: hint, Retryable: code != control.CodeAuth,
			Message: fmt.Sprintf("wait for a role in %s: %s", id, cause)}
	}
	if d.TicketState == "pending" && b.online {
		a.note("waiting for the ticket's issuer to come online and grant the role")
	}
	for d.TicketState == "pending" {
		switch {
		case !b.online:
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

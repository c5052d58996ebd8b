package files

import (
	"context"
	"time"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// checkBrowser finds a refusal of --browser before a long add.
func (w webFlags) checkBrowser(ctx context.Context, b *env.Backend) error {
	if !w.browser {
		return nil
	}
	_, err := b.BrowserTicket(ctx, "")
	return err
}

// addBrowser gives a new ticket an address for browsers, if that is wanted. After an error the ticket is as it was.
func (w webFlags) addBrowser(ctx context.Context, b *env.Backend, root *control.Item) error {
	if !w.browser {
		return nil
	}
	t, err := b.BrowserTicket(ctx, root.Ticket)
	if err != nil {
		return err
	}
	root.Ticket, root.Browser = t.Ticket, t.BrowserRoute
	return nil
}

// noteBrowser tells until when, and from where, browsers can open a ticket.
func (a *app) noteBrowser(r control.BrowserRoute) {
	if r.Expires.IsZero() {
		return
	}
	a.Note("the ticket's browser address expires on %s; p2pnode get TICKET works after that too", r.Expires.Local().Format(time.DateTime))

	switch {
	case r.Relay != "":
		a.Note("browsers reach this node through the relay %s if its setting relay_allow names this node", r.Relay)
	case r.Route.Works == ticket.ThisMachine:
		a.Note("only browsers on this machine reach this node")
	case r.Route.Works == ticket.OverIPv6:
		a.Note("only browsers that have IPv6 reach this node")
	case r.Route.Works != ticket.Anywhere:
		a.Note("only browsers on the local network reach this node; to reach more, use --port-mapping or --via RELAY")
	}
}

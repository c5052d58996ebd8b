package files

import (
	"cmp"
	"context"
	"net"
	"net/url"

	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

// webFlags ask for a web link besides the ticket.
type webFlags struct {
	local bool
	via   string
}

func (w *webFlags) register(f *pflag.FlagSet) {
	f.BoolVar(&w.local, "web", false, "also print a link for browsers on the local network; it is not encrypted")
	f.StringVar(&w.via, "web-via", "", "make that link work anywhere, through the daemon at this `address` (from p2pnode id there), which sees the content")
}

// link returns the link of a ticket, or "" if none is wanted. Without a ticket it finds a refusal before a long add.
func (w webFlags) link(ctx context.Context, b *env.Backend, ticket string) (string, error) {
	if w == (webFlags{}) {
		return "", nil
	}
	link, err := b.WebLink(ctx, ticket, w.via)
	return link.URL, err
}

// printTicket prints a new ticket, its link if one is wanted, and one QR code. The ticket is valid even if the link fails.
// result is root, or points to the JSON that contains it.
func (a *app) printTicket(ctx context.Context, b *env.Backend, result any, root *control.Item, w webFlags) (err error) {
	root.Web, err = w.link(ctx, b, root.Ticket)
	if err := cmp.Or(a.Item(result, root.Ticket), err); err != nil {
		return err
	}
	a.PrintQR(cmp.Or(root.Web, root.Ticket))
	u, err := url.Parse(root.Web)
	if root.Web == "" || err != nil {
		return err
	}
	if !a.JSON { // also with --quiet, since the link is a result
		a.Warn("to get it in a browser: %s", root.Web)
	}
	readers := "anyone who has it, and anyone who can watch this network's traffic,"
	switch {
	case w.via != "" && u.Scheme == "https":
		readers = "anyone who has it, and the operator of " + u.Hostname() + ","
	case w.via != "":
		readers = "anyone who has it, the operator of " + u.Hostname() + ", and every network between there and the browser"
	}
	a.Note("the link is not end-to-end encrypted: %s can see the content", readers)
	switch {
	case w.via != "":
		a.Note("the link works while this node is online")
	case net.ParseIP(u.Hostname()).IsLoopback():
		a.Note("the link works on this machine only, since the node listens on no private address; to reach others, use --web-via HOST")
	default:
		a.Note("the link works on the local network only; if it does not open, allow TCP port %s in this machine's firewall", u.Port())
	}
	return nil
}

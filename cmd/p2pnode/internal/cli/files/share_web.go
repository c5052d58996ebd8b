package files

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

// webFlags ask for ways into a browser: a web link besides the ticket, or a browser address in it.
type webFlags struct {
	local   bool
	via     string
	browser bool
}

func (w *webFlags) register(f *pflag.FlagSet) {
	f.BoolVar(&w.local, "web", false, "also print a link for browsers on the local network; it is not encrypted")
	f.StringVar(&w.via, "web-via", "", "make that link work anywhere, through the daemon at this `address` (from p2pnode id there), which sees the content")
}

// link returns the link of a ticket, or "" if none is wanted. Without a ticket it finds a refusal before a long add.
func (w webFlags) link(ctx context.Context, b *env.Backend, ticket string) (string, error) {
	if !w.local && w.via == "" {
		return "", nil
	}
	link, err := b.WebLink(ctx, ticket, w.via)
	return link.URL, err
}

// printTicket prints a new ticket, its link if one is wanted, and one QR code. The ticket is valid even if the link fails.
// result is root, or points to the JSON that contains it.
func (a *app) printTicket(ctx context.Context, b *env.Backend, result any, root *control.Item, w webFlags) (err error) {
	browserErr := w.addBrowser(ctx, b, root)
	root.Web, err = w.link(ctx, b, root.Ticket)
	if err := cmp.Or(a.Item(result, root.Ticket), browserErr, err); err != nil {
		return err
	}
	a.PrintQR(cmp.Or(root.Web, root.Ticket))
	a.noteBrowser(root.Browser)
	if root.Web == "" {
		return nil
	}
	if !a.JSON { // also with --quiet, since the link is a result
		a.Warn("to get it in a browser: %s", root.Web)
	}
	links, err := b.Links(ctx)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(links, func(l control.Link) bool { return l.URL == root.Web }); i >= 0 {
		a.NoteAddresses(links[i].Others)
	}
	return a.noteReach(root.Web, w, "anyone who has the link, and to ")
}

// noteReach tells where a link works, and who can see its content. holders begins that list.
func (a *app) noteReach(link string, w webFlags, holders string) error {
	u, err := url.Parse(link)
	if err != nil {
		return err
	}
	readers := "anyone who can watch this network's traffic"
	switch {
	case w.via != "" && u.Scheme == "https":
		readers = "the operator of " + u.Hostname()
	case w.via != "":
		readers = "the operator of " + u.Hostname() + " and every network between there and the browser"
	}
	a.Note("the link is not end-to-end encrypted: the content is visible to %s", holders+readers)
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

// linkKey returns the key in the address of a web link, or of a file below it. It is "" for any other text.
func linkKey(text string) string {
	_, rest, _ := strings.Cut(strings.ToLower(text), "/s/")
	key, _, _ := strings.Cut(rest, "/")
	if !strings.Contains(text, "://") && !strings.HasPrefix(text, "/s/") {
		return ""
	}
	return key
}

// ticketOfLink returns the ID of the ticket of a link, which may have any of its present or past addresses.
func ticketOfLink(ctx context.Context, b *env.Backend, key string) (string, error) {
	links, err := b.Links(ctx)
	if err != nil {
		return "", err
	}
	for _, l := range links {
		if linkKey(l.URL) == key {
			return l.Ticket, nil
		}
	}
	return "", fmt.Errorf("withdraw web link: %w", node.ErrNotShared)
}

// linkLines returns the fields with which shares ls shows a link.
func linkLines(l control.Link) [][]string {
	lines := [][]string{{" ", "link", l.URL}}
	for _, other := range l.Others {
		lines = append(lines, []string{"   ", "or", other})
	}
	for _, v := range l.Visits {
		lines = append(lines, []string{"   ", env.DescribeVisit(v)})
	}
	return lines
}

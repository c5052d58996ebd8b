package control

import (
	"context"
	"net/url"

	"github.com/p2pnode/p2pnode/internal/adapter"
)

// WebLink lets a browser download a share. Like its ticket, it is a secret.
type WebLink struct {
	URL string `json:"url"`
}

// WebLink makes a link for a ticket of the node, or returns it again. via is the multiaddr of a host, or empty for the
// local network. Without a ticket it makes no link, but fails if the daemon or the host would refuse one.
func (c *Client) WebLink(ctx context.Context, ticket, via string) (WebLink, error) {
	return post[WebLink](ctx, c, "tickets/web", url.Values{"ticket": {ticket}, "via": {via}})
}

func (s *server) webLink(ctx context.Context, r *request) (_ any, err error) {
	var link WebLink
	switch ticket, via := r.text("ticket"), r.text("via"); {
	case via != "":
		link.URL, err = adapter.Of(s.node).AddHostedLink(ctx, ticket, via)
	case s.options.LocalLink == nil:
		err = &Error{Code: CodeUnreachable, Message: "make web link: only a daemon serves links", Hint: "start the daemon: p2pnode daemon"}
	case ticket != "":
		link.URL, err = s.options.LocalLink(ctx, ticket)
	}
	return link, err
}

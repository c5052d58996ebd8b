package control

import (
	"context"
	"net/http"
	"net/url"

	"github.com/p2pnode/p2pnode/internal/adapter"
)

// WebLink lets a browser download a share. Like its ticket, it is a secret.
type WebLink struct {
	URL string `json:"url"`
}

// Link describes a valid web link. Its addresses are secrets.
type Link struct {
	URL    string   `json:"url"`              // only the path, if the node does not know where the link is served
	Others []string `json:"others,omitempty"` // the link in the machine's other networks
	Cid    string   `json:"cid"`              // of its share
	Ticket string   `json:"ticket_id"`
	Host   string   `json:"host,omitempty"`   // a peer ID; empty for the local network
	Visits []Visit  `json:"visits,omitempty"` // the latest, oldest first
}

// Visit is a browser's download of one file or archive from a link.
type Visit struct {
	ID      string `json:"id"`
	Visitor string `json:"visitor"` // such as "iPhone at 192.168.1.31"
	Name    string `json:"name"`
	Viewing bool   `json:"viewing,omitempty"` // the browser shows the file, and does not save it
	Size    int64  `json:"size"`              // bytes
	Sent    int64  `json:"sent"`              // bytes
	State   string `json:"state"`
}

// The states of a Visit.
const (
	VisitRunning  = "running"
	VisitStopped  = "stopped" // it may resume
	VisitComplete = "complete"
)

// Percent returns the percentage that was sent.
func (v Visit) Percent() int { return int(100 * v.Sent / max(v.Size, 1)) }

// Links returns the web links of the node's shares.
func (c *Client) Links(ctx context.Context) (links []Link, err error) {
	err = c.call(ctx, http.MethodGet, "links/ls", nil, on(kindItem, func(l Link) { links = append(links, l) }), nil)
	return links, err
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

func (s *server) links(context.Context, *request) (links []Link, _ error) {
	var origins []string
	if s.options.LinkOrigins != nil {
		origins = s.options.LinkOrigins()
	}
	for _, l := range adapter.Of(s.node).Links() {
		link := Link{URL: l.URL, Cid: l.Root.String(), Ticket: l.Ticket, Host: l.Host.String()}
		if l.Host == "" && len(origins) > 0 {
			urls := convert(origins, func(origin string) string { return origin + l.URL })
			link.URL = urls[0]
			link.Others = urls[1:]
		}
		for _, v := range l.Visits {
			link.Visits = append(link.Visits, Visit(v))
		}
		links = append(links, link)
	}
	return links, nil
}

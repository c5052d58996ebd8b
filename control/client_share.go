package control

import (
	"context"
	"iter"
	"net/url"
	"strconv"
	"time"
)

// ShareOptions configures a share.
type ShareOptions struct {
	Expires time.Duration // lifetime of the ticket; 0: no expiry
	Public  bool          // the CID is advertised, and served to any peer
	Legacy  bool          // older versions can read the ticket; any peer with the CID is served

	Internet bool // the ticket's holders meet through the public IPFS network
}

// RouteOptions adds NAT traversal methods to a running node.
type RouteOptions struct {
	Via         []string // relays to keep a reservation with, as /ip4/ADDR/tcp/PORT/p2p/ID
	PortMapping bool     // ask the router for a port, by UPnP or NAT-PMP
}

// AddRoutes makes the node use more relays or a port mapping until it stops; later tickets include them. It
// returns the route of a ticket issued now.
func (c *Client) AddRoutes(ctx context.Context, o RouteOptions) (Route, error) {
	return post[Route](ctx, c, "routes/add", url.Values{"via": o.Via, "port-mapping": {strconv.FormatBool(o.PortMapping)}})
}

// addTo adds them to those of an add.
func (o *ShareOptions) addTo(q url.Values) {
	if o == nil {
		return
	}
	q.Set("share", "true")
	q.Set("public", strconv.FormatBool(o.Public))
	q.Set("private", strconv.FormatBool(!o.Public && !o.Legacy))
	if o.Internet {
		q.Set("internet", "true")
	}
	if o.Expires != 0 {
		q.Set("expires", o.Expires.String())
	}
}

// Shares yields the node's shares.
func (c *Client) Shares(ctx context.Context) iter.Seq2[Share, error] {
	return items[Share](ctx, c, "shares/ls", nil)
}

// Unshare withdraws all tickets of a share.
func (c *Client) Unshare(ctx context.Context, ref string) (Pin, error) {
	return post[Pin](ctx, c, "shares/rm", url.Values{"ref": {ref}})
}

// Withdraw withdraws one ticket, given by its text or ID, and returns the root of its share.
func (c *Client) Withdraw(ctx context.Context, ticket string) (Pin, error) {
	return post[Pin](ctx, c, "tickets/withdraw", url.Values{"ticket": {ticket}})
}

// Ticket returns the newest ticket of a share.
func (c *Client) Ticket(ctx context.Context, ref string) (Ticket, error) {
	return get[Ticket](ctx, c, "shares/ticket", url.Values{"ref": {ref}})
}

// OpenTicket registers a ticket with the node and describes its content, which Get can then fetch by CID.
func (c *Client) OpenTicket(ctx context.Context, ticket string) (Share, error) {
	return post[Share](ctx, c, "tickets/open", url.Values{"ticket": {ticket}})
}

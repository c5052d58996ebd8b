package control

import (
	"context"
	"iter"
	"net/url"
	"strconv"
	"time"
)

// ShareOptions say how something is shared.
type ShareOptions struct {
	Expires time.Duration // from now on; 0: never
	Public  bool          // others find it by its CID too
	Legacy  bool          // the ticket suits older programs, and the content is served by its CID

	Internet bool // the ticket's holders meet through the public IPFS network
}

// RouteOptions name further ways by which peers reach the node.
type RouteOptions struct {
	Via         []string // relays to keep a reservation with, as /ip4/ADDR/tcp/PORT/p2p/ID
	PortMapping bool     // ask the router for a port, by UPnP or NAT-PMP
}

// AddRoutes has the node use further routes until it stops. The tickets that it issues afterwards name them. It
// returns the route that a ticket would have now.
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

// Shares yields what others get by tickets.
func (c *Client) Shares(ctx context.Context) iter.Seq2[Share, error] {
	return items[Share](ctx, c, "shares/ls", nil)
}

// Unshare withdraws all tickets of a share.
func (c *Client) Unshare(ctx context.Context, ref string) (Pin, error) {
	return post[Pin](ctx, c, "shares/rm", url.Values{"ref": {ref}})
}

// Withdraw ends one ticket, given its text or ID, and returns the root of its share.
func (c *Client) Withdraw(ctx context.Context, ticket string) (Pin, error) {
	return post[Pin](ctx, c, "tickets/withdraw", url.Values{"ticket": {ticket}})
}

// Ticket returns the newest ticket of a share.
func (c *Client) Ticket(ctx context.Context, ref string) (Ticket, error) {
	return get[Ticket](ctx, c, "shares/ticket", url.Values{"ref": {ref}})
}

// OpenTicket has what a ticket is for found by the node, and tells what that is. Get it by its CID.
func (c *Client) OpenTicket(ctx context.Context, ticket string) (Share, error) {
	return post[Share](ctx, c, "tickets/open", url.Values{"ticket": {ticket}})
}

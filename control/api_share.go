package control

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
)

// Ticket is a ticket for a share or a document.
type Ticket struct {
	Ticket string `json:"ticket"`
	Route  Route  `json:"route,omitzero"` // where it works
}

// BrowserTicket is a ticket with an address for browsers.
type BrowserTicket struct {
	Ticket string `json:"ticket"`
	BrowserRoute
}

// BrowserRoute says until when and from where browsers can open a ticket.
type BrowserRoute struct {
	Expires time.Time `json:"expires,omitzero"`
	Route   Route     `json:"route,omitzero"`
	Relay   string    `json:"relay,omitempty"` // the ID of a relay that they may go through
}

// ShareOptions configures a share.
type ShareOptions struct {
	Expires time.Duration // lifetime of the ticket; 0: no expiry
	Public  bool          // the CID is advertised, and served to any peer

	Internet bool // the ticket's holders meet through the public IPFS network

	Live   string // identifies a live share, of which the content is the newest version; see node.ShareOptions
	Series string // labels a live share
	Update bool   // the live share must exist
}

// RouteOptions adds NAT traversal methods to a running node.
type RouteOptions struct {
	Via         []string // relays to keep a reservation with, as /ip4/ADDR/tcp/PORT/p2p/ID
	PortMapping bool     // ask the router for a port, by UPnP or NAT-PMP
}

// addTo adds the options to the query of an add.
func (o *ShareOptions) addTo(q url.Values) {
	if o == nil {
		return
	}
	q.Set("share", "true")
	q.Set("public", strconv.FormatBool(o.Public))
	q.Set("private", strconv.FormatBool(!o.Public)) // release 0.6.0 needs it
	setFlag(q, "internet", o.Internet)
	setFlag(q, "update", o.Update)
	if o.Live != "" {
		q.Set("live", o.Live)
	}
	if o.Series != "" {
		q.Set("series", o.Series)
	}
	if o.Expires != 0 {
		q.Set("expires", o.Expires.String())
	}
}

// Share is content that ticket holders can download.
type Share struct {
	Cid     string    `json:"cid"`
	Name    string    `json:"name,omitempty"`
	Size    uint64    `json:"size"` // bytes
	Folder  bool      `json:"folder,omitempty"`
	Created time.Time `json:"created,omitzero"`
	Expires time.Time `json:"expires,omitzero"`
	Public  bool      `json:"public,omitempty"`   // the CID is advertised, and served to any peer
	Legacy  bool      `json:"legacy,omitempty"`   // a legacy ticket exists, so any peer with the CID is served
	InPlace bool      `json:"in_place,omitempty"` // see Client.InPlace
	Paused  bool      `json:"paused,omitempty"`   // a ticket is paused: see Client.ResumeShare
	Live    string    `json:"live,omitempty"`     // see ShareOptions; a list then has the share's key as Cid
	Series  string    `json:"series,omitempty"`   // see ShareOptions
	Version string    `json:"version,omitempty"`  // the newest root of a live share
	// Restored means that a live share was resumed after a restore, and Client.SetExclusions has not been called since.
	Restored bool `json:"restored,omitempty"`

	Tickets   []IssuedTicket `json:"tickets,omitempty"`   // the live ones, oldest first
	Receivers []Receiver     `json:"receivers,omitempty"` // current and recent downloaders
	Out       bool           `json:"out,omitempty"`       // the connected downloaders together have all pieces, and none is a web host
}

// IssuedTicket describes a ticket of a share, without its secret.
type IssuedTicket node.IssuedTicket

// Route describes from where receivers can reach a ticket's issuer.
type Route node.Route

// Receiver is a peer's progress in downloading a share.
type Receiver struct {
	Peer       string `json:"peer"`
	Pieces     int    `json:"pieces"`
	PiecesHere int    `json:"pieces_here"` // that the peer has
	// WebHost means that the peer hosts a web link of the share. Its browsers may lag behind, and need this node until they finish.
	WebHost bool `json:"web_host,omitempty"`
	// Written means that the peer has confirmed that it has saved the content.
	Written bool `json:"written,omitempty"`
}

// Done reports whether the peer has all pieces. It may still fail to save them; see Written.
func (r Receiver) Done() bool { return r.Peer != "" && r.PiecesHere == r.Pieces }

// Percent returns the percentage of pieces that the peer has.
func (r Receiver) Percent() int { return 100 * r.PiecesHere / max(r.Pieces, 1) }

// AddRoutes makes the node use more relays or a port mapping until it stops; later tickets include them. It
// returns the route of a ticket issued now.
func (c *Client) AddRoutes(ctx context.Context, o RouteOptions) (Route, error) {
	return post[Route](ctx, c, "routes/add", url.Values{"via": o.Via, "port-mapping": {strconv.FormatBool(o.PortMapping)}})
}

// Shares yields the node's shares.
func (c *Client) Shares(ctx context.Context) iter.Seq2[Share, error] {
	return items[Share](ctx, c, "shares/ls", nil)
}

// ServedShares yields the shares that have receivers.
func (c *Client) ServedShares(ctx context.Context) iter.Seq2[Share, error] {
	return items[Share](ctx, c, "shares/ls", url.Values{"served": {"true"}})
}

// FindShare returns the share of a CID, or the zero Share.
func (c *Client) FindShare(ctx context.Context, root string) (found Share, err error) {
	err = c.call(ctx, http.MethodGet, "shares/ls", url.Values{"ref": {root}}, on(kindItem, func(s Share) { found = s }), nil)
	return found, err
}

// moreShares is the result of a list with a limit.
type moreShares struct {
	More int `json:"more"`
}

// FirstShares returns up to limit of the shares that Shares yields, and how many follow them.
func (c *Client) FirstShares(ctx context.Context, limit int) (list []Share, more int, err error) {
	var rest moreShares
	err = c.call(ctx, http.MethodGet, "shares/ls", url.Values{"limit": {strconv.Itoa(limit)}}, on(kindItem, func(s Share) { list = append(list, s) }), &rest)
	return list, rest.More, err
}

// Ticket returns the newest ticket of a share.
func (c *Client) Ticket(ctx context.Context, ref string) (Ticket, error) {
	return get[Ticket](ctx, c, "shares/ticket", url.Values{"ref": {ref}})
}

// BrowserTicket adds an address for browsers to a ticket of the node. Without a ticket it only checks that there is one.
func (c *Client) BrowserTicket(ctx context.Context, ticket string) (BrowserTicket, error) {
	return post[BrowserTicket](ctx, c, "tickets/browser", url.Values{"ticket": {ticket}})
}

// OpenTicket registers a ticket with the node and describes its content, which Get can then fetch by CID.
func (c *Client) OpenTicket(ctx context.Context, ticket string) (Share, error) {
	query := url.Values{"ticket": {ticket}}
	c.ticket.Store(&query)
	return post[Share](ctx, c, routeOpenTicket, query)
}

func (s *server) addRoutes(ctx context.Context, r *request, portMapping bool) (any, error) {
	return s.node.AddRoutes(ctx, node.RouteOptions{Via: r.query["via"], PortMapping: portMapping})
}

func shareOf(s node.Share) Share {
	x := Share{Cid: s.Cid.String(), Name: s.Name, Size: s.Size, Folder: s.Folder, Created: s.Created, Expires: s.Expires,
		Public: s.Public, Legacy: s.Legacy, InPlace: s.InPlace, Paused: s.Paused, Live: s.Live, Series: s.Series, Restored: s.Restored}
	if s.Version.Defined() {
		x.Version = s.Version.String()
	}
	return x
}

// share reads the share options of an add, or returns nil if it does not share. The share is private unless
// public is set.
func (p *params) share() *node.ShareOptions {
	if !p.flag("share") {
		return nil
	}
	o := &node.ShareOptions{Name: p.text("name"), Public: p.flag("public"), Internet: p.flag("internet"),
		Live: p.text("live"), Series: p.text("series"), Update: p.flag("update")}
	if p.text("private") != "" && !p.flag("private") && !o.Public {
		p.refuse("private", errors.New("legacy tickets are no longer issued; share privately, or with public=true"))
	}
	if text := p.text("expires"); text != "" {
		life, err := time.ParseDuration(text)
		if err != nil || life <= 0 {
			p.fail("expires", errors.New("use a positive duration such as 24h"))
		}
		o.Expires = time.Now().Add(life)
	}
	return o
}

// shares lists all shares, unless a parameter narrows the list. The first of these applies: ref selects the share of
// one root, live one live share, limit a number of shares, and served those that have receivers.
func (s *server) shares(ctx context.Context, r *request) (any, error) {
	switch {
	case r.text("ref") != "":
		root := r.cid()
		if r.err != nil {
			return nil, r.err
		}
		return nil, s.sendShareOf(ctx, r.out, root)
	case r.query.Has("live"):
		return nil, s.sendLive(ctx, r)
	case r.text("limit") != "":
		return s.firstShares(ctx, r)
	case r.flag("served"):
		for _, root := range adapter.Of(s.node).Served() {
			if err := s.sendShareOf(ctx, r.out, root); err != nil {
				return nil, err
			}
		}
		return nil, nil
	case r.err != nil:
		return nil, r.err
	}

	for x, err := range s.node.Shares(ctx) {
		if err == nil {
			err = s.sendShare(ctx, r.out, x)
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (s *server) firstShares(ctx context.Context, r *request) (any, error) {
	limit := int(r.number("limit", 31))
	if r.err != nil {
		return nil, r.err
	}
	list, more, err := adapter.Of(s.node).FirstShares(ctx, limit)
	for _, x := range list {
		if err := s.sendShare(ctx, r.out, x); err != nil {
			return nil, err
		}
	}
	return moreShares{more}, err
}

// sendShareOf sends nothing for a root that is not shared.
func (s *server) sendShareOf(ctx context.Context, out *stream, root cid.Cid) error {
	x, err := adapter.Of(s.node).FindShare(ctx, root)
	if errors.Is(err, node.ErrNotShared) {
		return nil
	} else if err != nil {
		return err
	}
	return s.sendShare(ctx, out, x)
}

// sendShare sends a share with its tickets and receivers.
func (s *server) sendShare(ctx context.Context, out *stream, x node.Share) error {
	item := shareOf(x)
	tickets, err := s.node.Tickets(ctx, x.Cid)
	if errors.Is(err, node.ErrNotShared) {
		return nil // it was withdrawn after it was listed
	} else if err != nil {
		return err
	}
	for _, t := range tickets {
		item.Tickets = append(item.Tickets, IssuedTicket(t))
	}
	content := cmp.Or(x.Version, x.Cid)
	item.Receivers = s.receiversOf(x, content)
	hasHost := slices.ContainsFunc(item.Receivers, func(r Receiver) bool { return r.WebHost }) // it stops serving when this node leaves
	item.Out = s.node.IsOut(content) && !hasHost
	return out.item(item)
}

// ticket returns a share's newest ticket, with the node's current addresses.
func (s *server) ticket(ctx context.Context, _ *request, root cid.Cid) (any, error) {
	text, err := s.node.Ticket(ctx, root)
	return s.ticketOf(text), err
}

func (s *server) browserTicket(ctx context.Context, r *request) (any, error) {
	t, err := s.node.BrowserTicket(ctx, r.text("ticket"))
	return BrowserTicket{t.Ticket, BrowserRoute{t.Expires, Route(t.Route), t.Relay}}, err
}

// openTicket registers a ticket with the node, so that later requests can fetch its content by CID.
func (s *server) openTicket(ctx context.Context, r *request) (any, error) {
	x, err := s.node.OpenTicket(ctx, r.text("ticket"))
	return shareOf(x), err
}

// ticketOf describes a ticket that the node has just issued.
func (s *server) ticketOf(text string) Ticket { return Ticket{text, Route(s.node.TicketRoute(text))} }

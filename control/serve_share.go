package control

import (
	"context"
	"errors"
	"time"

	"github.com/p2pnode/p2pnode/node"
)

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

	Tickets   []IssuedTicket `json:"tickets,omitempty"`   // the live ones, oldest first
	Receivers []Receiver     `json:"receivers,omitempty"` // current and recent downloaders
	Out       bool           `json:"out,omitempty"`       // the connected downloaders together have all pieces
}

// IssuedTicket describes a ticket of a share, without its secret.
type IssuedTicket node.IssuedTicket

// Route describes from where receivers can reach a ticket's issuer. An older daemon leaves it empty.
type Route node.Route

// route is that of a ticket that the node has just issued.
func (s *server) route(ticket string) Route { return Route(s.node.TicketRoute(ticket)) }

func (s *server) addRoutes(ctx context.Context, p *params, _ *stream) (any, error) {
	o := node.RouteOptions{Via: p.query["via"], PortMapping: p.flag("port-mapping")}
	if p.err != nil {
		return nil, p.err
	}
	return result(s.node.AddRoutes(ctx, o))
}

// Receiver is a peer's progress in downloading a share.
type Receiver struct {
	Peer       string `json:"peer"`
	Pieces     int    `json:"pieces"`
	PiecesHere int    `json:"pieces_here"` // that the peer has
}

// Done reports whether the peer has all pieces.
func (r Receiver) Done() bool { return r.Peer != "" && r.PiecesHere == r.Pieces }

// Percent returns the percentage of pieces that the peer has.
func (r Receiver) Percent() int { return 100 * r.PiecesHere / max(r.Pieces, 1) }

func shareOf(s node.Share) Share {
	return Share{Cid: s.Cid.String(), Name: s.Name, Size: s.Size, Folder: s.Folder, Created: s.Created, Expires: s.Expires,
		Public: s.Public, Legacy: s.Legacy, InPlace: s.InPlace}
}

// share reads how something is to be shared, or nil if it is not. A client that does not ask for a private ticket
// may be unable to read one, and gets a legacy ticket.
func (p *params) share() *node.ShareOptions {
	if !p.flag("share") {
		return nil
	}
	o := &node.ShareOptions{Name: p.text("name"), Public: p.flag("public"), Legacy: !p.flag("private"), Internet: p.flag("internet")}
	if o.Internet && (o.Public || p.text("private") == "") { // a client that knows this parameter proves tickets
		o.Legacy = false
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

func (s *server) shares(ctx context.Context, _ *params, out *stream) (any, error) {
	for x, err := range s.node.Shares(ctx) {
		if err != nil {
			return nil, err
		}
		told := shareOf(x)
		tickets, err := s.node.Tickets(ctx, x.Cid)
		if errors.Is(err, node.ErrNotShared) {
			continue // since it was listed
		} else if err != nil {
			return nil, err
		}
		for _, t := range tickets {
			told.Tickets = append(told.Tickets, IssuedTicket(t))
		}
		for _, r := range s.node.Receivers(x.Cid) {
			told.Receivers = append(told.Receivers, Receiver{r.Peer.String(), r.Of, r.Leaves})
		}
		told.Out = s.node.IsOut(x.Cid)
		if err := out.item(told); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (s *server) unshare(ctx context.Context, p *params, _ *stream) (any, error) {
	root := p.cid()
	if p.err != nil {
		return nil, p.err
	}
	if err := s.node.Unshare(ctx, root); err != nil {
		return nil, err
	}
	return Pin{Cid: root.String()}, nil
}

func (s *server) withdraw(ctx context.Context, p *params, _ *stream) (any, error) {
	root, err := s.node.Withdraw(ctx, p.text("ticket"))
	return result(Pin{Cid: root.String()}, err)
}

// ticket returns the newest of a share, with fresh addresses.
func (s *server) ticket(ctx context.Context, p *params, _ *stream) (any, error) {
	root := p.cid()
	if p.err != nil {
		return nil, p.err
	}
	text, err := s.node.Ticket(ctx, root)
	return result(Ticket{Ticket: text, Route: s.route(text)}, err)
}

// openTicket has what a ticket is for found from now on.
func (s *server) openTicket(ctx context.Context, p *params, _ *stream) (any, error) {
	x, err := s.node.OpenTicket(ctx, p.text("ticket"))
	if err != nil {
		return nil, err
	}
	return shareOf(x), nil
}

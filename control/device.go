package control

import (
	"context"
	"iter"
	"net/http"
	"net/url"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/node"
)

// routeDevice adds the routes for linked devices.
func (s *server) routeDevice(mux *http.ServeMux) {
	mux.HandleFunc("POST /api/v1/device/link", s.events(s.deviceLink))
	mux.HandleFunc("POST /api/v1/device/join", s.events(s.deviceJoin))
	mux.HandleFunc("GET /api/v1/device/ls", s.events(s.deviceList))
	mux.HandleFunc("POST /api/v1/device/unlink", s.events(s.deviceUnlink))
}

// deviceClasses returns the rows of classes for linked devices.
func deviceClasses() []class { return []class{{CodeUsage, "", false, is(replica.ErrLinked)}} }

// LinkDevice issues a ticket with which another device of the same person calls JoinLink, within 15 minutes. The name
// describes this device. With internet, the devices meet through the public IPFS network.
func (c *Client) LinkDevice(ctx context.Context, name string, internet bool) (Ticket, error) {
	q := url.Values{"name": {name}}
	setFlag(q, "internet", internet)
	return post[Ticket](ctx, c, "device/link", q)
}

func (s *server) deviceLink(ctx context.Context, p *params, _ *stream) (any, error) {
	o := node.LinkOptions{Name: p.text("name"), Internet: p.flag("internet")}
	if p.err != nil {
		return nil, p.err
	}
	t, err := s.node.Link(ctx, o)
	return result(Ticket{Ticket: t.String(), Route: s.route(t.String())}, err)
}

// JoinLink redeems a ticket from LinkDevice: from then on both devices have each other's private documents. It returns
// the node's new contact card.
func (c *Client) JoinLink(ctx context.Context, ticket, name string) (card Card, err error) {
	err = c.postForm(ctx, "device/join", url.Values{"ticket": {ticket}, "name": {name}}, &card)
	return card, err
}

func (s *server) deviceJoin(ctx context.Context, p *params, out *stream) (any, error) {
	if p.err != nil {
		return nil, p.err
	}
	t, err := replica.ParseTicket(p.text("ticket"))
	if err == nil {
		err = s.node.JoinLink(ctx, t, p.text("name"))
	}
	if err != nil {
		return nil, err
	}
	return s.card(ctx, p, out)
}

// Device is one of a person's linked devices.
type Device struct {
	Device string `json:"device"` // public key in hex
	Name   string `json:"name,omitempty"`
	Self   bool   `json:"self,omitempty"`
}

// Devices yields the devices of the node's person, with the node itself.
func (c *Client) Devices(ctx context.Context) iter.Seq2[Device, error] {
	return items[Device](ctx, c, "device/ls", nil)
}

func (s *server) deviceList(ctx context.Context, _ *params, out *stream) (any, error) {
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	list, err := docs.Linked(ctx)
	for _, x := range list {
		if err := out.item(Device{x.Device.String(), x.Name, x.Device == docs.Author()}); err != nil {
			return nil, err
		}
	}
	return nil, err
}

// Unlinked lists documents by name or, without one, by ID.
type Unlinked struct {
	Removed []string `json:"removed"` // the device was removed from these
	Remains []string `json:"remains"` // only a higher role can remove it, or a device that it has added, from these
	// Missing is as in Removal, for all documents.
	Missing []Attachment `json:"missing,omitempty"`
}

// UnlinkDevice ends the link with a device, given by its key, and removes it from the private documents in which the
// node has a higher role.
func (c *Client) UnlinkDevice(ctx context.Context, device string) (Unlinked, error) {
	return post[Unlinked](ctx, c, "device/unlink", url.Values{"device": {device}})
}

func (s *server) deviceUnlink(ctx context.Context, p *params, _ *stream) (any, error) {
	device := p.requireMember("device")
	if p.err != nil {
		return nil, p.err
	}
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	u, err := docs.Unlink(ctx, device)
	return result(Unlinked{docNames(u.Removed), docNames(u.Remains), missingOf(u.Missing)}, err)
}

func docNames(docs []*replica.Doc) []string {
	names := make([]string, len(docs))
	for i, d := range docs {
		if names[i] = d.Name(); names[i] == "" {
			names[i] = d.ID().String()
		}
	}
	return names
}

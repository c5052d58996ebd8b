package control

import (
	"cmp"
	"context"
	"iter"
	"net/url"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/node"
)

// Card is a device's contact card, with which a manager invites it to a private document. It holds no secret.
type Card struct {
	Card   string `json:"card"`
	Device string `json:"device"` // public key in hex
	Person string `json:"person"` // shared by linked devices
}

// Device is one of a person's linked devices.
type Device struct {
	Device string `json:"device"` // public key in hex
	Name   string `json:"name,omitempty"`
	Self   bool   `json:"self,omitempty"`
}

// Unlinked lists documents by name or, without one, by ID.
type Unlinked struct {
	Removed []string `json:"removed"` // the device was removed from these
	Remains []string `json:"remains"` // only a higher role can remove it, or a device that it has added, from these
	// Missing is as in Removal, for all documents.
	Missing []Attachment `json:"missing,omitempty"`
	// Workspaces has the workspace of each document of Remains that is in one: see Client.SettleWorkspace.
	Workspaces map[string]string `json:"workspaces,omitempty"`
}

// Card returns the node's contact card.
func (c *Client) Card(ctx context.Context) (Card, error) { return get[Card](ctx, c, "card", nil) }

// LinkDevice issues a ticket with which another device of the same person calls JoinLink, within 15 minutes. The name
// describes this device. With internet, the devices meet through the public IPFS network.
func (c *Client) LinkDevice(ctx context.Context, name string, internet bool) (Ticket, error) {
	q := url.Values{"name": {name}}
	setFlag(q, "internet", internet)
	return post[Ticket](ctx, c, "device/link", q)
}

// JoinLink redeems a ticket from LinkDevice: from then on both devices have each other's private documents. It returns
// the node's new contact card.
func (c *Client) JoinLink(ctx context.Context, ticket, name string) (Card, error) {
	return postForm[Card](ctx, c, "device/join", url.Values{"ticket": {ticket}, "name": {name}})
}

// Devices yields the devices of the node's person, with the node itself.
func (c *Client) Devices(ctx context.Context) iter.Seq2[Device, error] {
	return items[Device](ctx, c, "device/ls", nil)
}

// UnlinkDevice ends the link with a device, given by its key, and removes it from the private documents in which the
// node has a higher role.
func (c *Client) UnlinkDevice(ctx context.Context, device string) (Unlinked, error) {
	return post[Unlinked](ctx, c, "device/unlink", url.Values{"device": {device}})
}

func (s *server) card(_ context.Context, _ *request, docs *replica.Replica) (any, error) {
	c := docs.Card()
	return Card{c.String(), c.Device.String(), c.Person.String()}, nil
}

func (s *server) deviceLink(ctx context.Context, r *request, internet bool) (any, error) {
	t, err := s.node.Link(ctx, node.LinkOptions{Name: r.text("name"), Internet: internet})
	return s.ticketOf(t.String()), err
}

func (s *server) deviceJoin(ctx context.Context, r *request) (any, error) {
	t, err := replica.ParseTicket(r.text("ticket"))
	if err == nil {
		err = s.node.JoinLink(ctx, t, r.text("name"))
	}
	if err != nil {
		return nil, err
	}
	return s.onReplica(s.card)(ctx, r)
}

func (s *server) deviceList(ctx context.Context, r *request, docs *replica.Replica) (any, error) {
	list, err := docs.Linked(ctx)
	devices := convert(list, func(x replica.LinkedDevice) Device {
		return Device{x.Device.String(), x.Name, x.Device == docs.Author()}
	})
	return nil, cmp.Or(sendAll(r.out, devices), err)
}

func (s *server) deviceUnlink(ctx context.Context, r *request) (any, error) {
	device := r.requireMember("device")
	if r.err != nil {
		return nil, r.err
	}
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	u, err := docs.Unlink(ctx, device)
	workspaces := make(map[string]string)
	for _, d := range u.Remains {
		if w := d.Workspace(); w != nil {
			workspaces[docName(d)] = docName(w.Index())
		}
	}
	return Unlinked{
		Removed: convert(u.Removed, docName), Remains: convert(u.Remains, docName), Workspaces: workspaces,
		Missing: convert(u.Missing, missingOf),
	}, err
}

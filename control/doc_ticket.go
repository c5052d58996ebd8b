package control

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node"
)

// docOpen takes a ticket, a name or an ID.
func (s *server) docOpen(ctx context.Context, p *params, _ *stream) (any, error) {
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	if !replica.HoldsTicket(p.text("doc")) && ticket.KindOf(p.text("doc")) == ticket.None {
		d, err := docs.Open(ctx, p.text("doc"))
		if err != nil {
			return nil, err
		}
		return docOf(ctx, d)
	}
	t, err := replica.ParseTicket(p.text("doc"))
	if err != nil {
		return nil, err
	}
	d, err := s.node.JoinDoc(ctx, t, p.text("name"))
	if err != nil {
		return nil, err
	}
	return docOf(ctx, d)
}

// docShare makes a ticket: for an author, who gets the role now, or for who redeems it first.
func (s *server) docShare(ctx context.Context, p *params, _ *stream) (any, error) {
	o := node.DocShareOptions{Role: p.role(), Internet: p.flag("internet")}
	if author, named := p.author(); named {
		o.Author = &author
	}
	if p.err != nil {
		return nil, p.err
	}
	t, err := s.node.ShareDoc(ctx, p.text("doc"), o)
	return result(Ticket{Ticket: t.String(), Route: s.route(t.String())}, err)
}

// docGrant gives an author a role.
func (s *server) docGrant(ctx context.Context, p *params, _ *stream) (any, error) {
	role := p.role()
	author, named := p.author()
	if !named {
		p.refuse("author", errors.New("a public key is required"))
	}
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	if d.Private() {
		id, err := d.SetRole(ctx, author, role)
		return result(Edited{Commit: commitName(id)}, err)
	}
	id, err := d.Update(ctx, func(tx *crdt.Tx) error { tx.Grant(author, role); return nil })
	return result(Edited{Commit: id.String()}, err)
}

// ShareDoc issues a ticket that grants role to author or, if author is empty, to the first peer that redeems it.
func (c *Client) ShareDoc(ctx context.Context, doc, role, author string) (Ticket, error) {
	return c.ShareDocWith(ctx, doc, DocShareOptions{Role: role, Author: author})
}

// DocShareOptions are the terms of a document's ticket.
type DocShareOptions struct {
	Role     string // read, write or manage
	Author   string // public key in hex that gets the role at once; empty: the first peer to redeem the ticket
	Internet bool   // the members meet through the public IPFS network
}

// ShareDocWith issues a ticket for a document.
func (c *Client) ShareDocWith(ctx context.Context, doc string, o DocShareOptions) (Ticket, error) {
	q := url.Values{"doc": {doc}, "role": {o.Role}, "author": {o.Author}}
	setFlag(q, "internet", o.Internet)
	return post[Ticket](ctx, c, "doc/share", q)
}

// Grant gives an author a role in a document.
func (c *Client) Grant(ctx context.Context, doc, author, role string) error {
	return c.call(ctx, http.MethodPost, "doc/grant", url.Values{"doc": {doc}, "role": {role}, "author": {author}}, nil, nil)
}

package control

import (
	"context"
	"encoding/hex"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/node"
)

// routeMembers adds the routes for membership.
func (s *server) routeMembers(mux *http.ServeMux) {
	mux.HandleFunc("GET /api/v1/card", s.events(s.card))
	mux.HandleFunc("POST /api/v1/doc/invite", s.events(s.docInvite))
	mux.HandleFunc("POST /api/v1/doc/role", s.events(s.docRole))
	mux.HandleFunc("POST /api/v1/doc/revoke", s.events(s.docRevoke))
	mux.HandleFunc("POST /api/v1/doc/recover", s.events(s.docRecover))
	mux.HandleFunc("POST /api/v1/doc/recoverable", s.events(s.docRecoverable))
	mux.HandleFunc("POST /api/v1/doc/reapply", s.events(s.docReapply))
}

// membersClasses returns the rows of classes for membership.
func membersClasses() []class {
	return []class{
		{CodeAuth, "", false, func(err error) bool { return errors.Is(err, replica.ErrRedeemed) && errors.Is(err, replica.ErrPerson) }},
		{CodeAuth, "", false, func(err error) bool { return errors.Is(err, replica.ErrRedeemed) && errors.Is(err, replica.ErrCut) }},
		{CodeUsage, "invite it to read, or with the card of a new repo; to restore those edits: p2pnode doc invite NAME CARD --role ROLE --revive", false, is(replica.ErrCut)},
		{CodeUsage, "any device can claim that: ask the member whether the card is theirs, and if so add --same-person", false, is(replica.ErrPerson)},
	}
}

// Card is a device's contact card, with which a manager invites it to a private document. It holds no secret.
type Card struct {
	Card   string `json:"card"`
	Device string `json:"device"` // public key in hex
	Person string `json:"person"` // shared by linked devices
}

// Card returns the node's contact card.
func (c *Client) Card(ctx context.Context) (Card, error) { return get[Card](ctx, c, "card", nil) }

func (s *server) card(context.Context, *params, *stream) (any, error) {
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	c := docs.Card()
	return Card{c.String(), c.Device.String(), c.Person.String()}, nil
}

// InviteOptions are the terms of an invitation by contact card.
type InviteOptions struct {
	Role string // read, write, manage or owner
	// SamePerson confirms that the card is a further device of a member. It gets that person's role instead of Role.
	SamePerson bool
	Internet   bool // the members meet through the public IPFS network
	Revive     bool // grants Role even if that restores edits which a cut has voided
}

// InviteCard gives a device a role in a private document at once. The ticket tells that device where the document is.
func (c *Client) InviteCard(ctx context.Context, doc, card string, o InviteOptions) (Ticket, error) {
	q := url.Values{"doc": {doc}, "card": {card}, "role": {o.Role}}
	setFlag(q, "same-person", o.SamePerson)
	setFlag(q, "revive", o.Revive)
	setFlag(q, "internet", o.Internet)
	return post[Ticket](ctx, c, "doc/invite", q)
}

func setFlag(q url.Values, name string, on bool) {
	if on {
		q.Set(name, "true")
	}
}

func (s *server) docInvite(ctx context.Context, p *params, _ *stream) (any, error) {
	card, err := commit.ParseCard(p.text("card"))
	if err != nil {
		p.refuse("card", err)
	}
	o := node.DocShareOptions{Card: &card, SamePerson: p.flag("same-person"), Internet: p.flag("internet"), Revive: p.flag("revive")}
	if !o.SamePerson {
		if o.Role = p.role(); o.Role == commit.None {
			p.fail("role", errors.New("use read, write, manage or owner"))
		}
	}
	if p.err != nil {
		return nil, p.err
	}
	t, err := s.node.ShareDoc(ctx, p.text("doc"), o)
	return result(Ticket{Ticket: t.String(), Route: s.route(t.String())}, err)
}

// member reads the key of a device or person, or a device's contact card or peer ID. An absent one is zero.
func (p *params) member(name string) (key commit.Author) {
	text := strings.TrimSpace(p.text(name))
	if card, err := commit.ParseCard(text); err == nil {
		return card.Device
	}
	raw, err := hex.DecodeString(text)
	if err != nil {
		raw = keyOfPeer(text)
	}
	if len(raw) != len(key) && text != "" {
		p.refuse(name, errors.New("use the 64 hex digits of a device or person, a contact card or a peer ID"))
	}
	copy(key[:], raw)
	return key
}

// keyOfPeer returns the public key in a peer ID, or nil.
func keyOfPeer(text string) []byte {
	id, err := peer.Decode(text)
	if err != nil {
		return nil
	}
	key, err := id.ExtractPublicKey()
	if err != nil {
		return nil
	}
	raw, _ := key.Raw() // nil after an error
	return raw
}

// requireMember is member for a parameter that must be present.
func (p *params) requireMember(name string) commit.Author {
	key := p.member(name)
	if key == (commit.Author{}) {
		p.refuse(name, errors.New("a key is required"))
	}
	return key
}

// SetRole changes a person's role in a private document. member is the key of the person or of one of their devices.
func (c *Client) SetRole(ctx context.Context, doc, member, role string) (Edited, error) {
	return post[Edited](ctx, c, "doc/role", url.Values{"doc": {doc}, "member": {member}, "role": {role}})
}

func (s *server) docRole(ctx context.Context, p *params, _ *stream) (any, error) {
	who, role := p.requireMember("member"), p.role()
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	id, err := d.SetRole(ctx, who, role)
	return result(Edited{Commit: commitName(id)}, err)
}

// commitName is "" for the zero ID.
func commitName(id commit.ID) string {
	if id == (commit.ID{}) {
		return ""
	}
	return id.String()
}

// RevokeOptions are the terms of a removal. The zero value removes a person and keeps their work.
type RevokeOptions struct {
	Device bool     // removes only the named device
	Cut    []string // the last commits that stay valid; default: all that the node has
}

func (o RevokeOptions) query(doc, member string) url.Values {
	q := url.Values{"doc": {doc}, "member": {member}, "cut": o.Cut}
	setFlag(q, "device", o.Device)
	return q
}

func (p *params) removeOptions() replica.RemoveOptions {
	o := replica.RemoveOptions{Device: p.flag("device")}
	for _, text := range p.query["cut"] {
		id, err := replica.ParseID(text)
		if err != nil {
			p.refuse("cut", errors.New("use the CID of a commit, as p2pnode doc log prints it"))
		}
		o.Cut = append(o.Cut, id)
	}
	return o
}

// Removal is the outcome of a removal.
type Removal struct {
	Commit  string   `json:"commit"`  // "" if nothing had to change
	Removed []Member `json:"removed"` // with their former roles
	Invited []Member `json:"invited"` // by a removed device; they stay
	// Missing lists the attachments of removed devices that the node has failed to fetch, without their paths.
	Missing []Attachment `json:"missing,omitempty"`
}

func missingOf(blobs []commit.Blob) (list []Attachment) {
	for _, b := range blobs {
		list = append(list, Attachment{Root: b.Root.String(), Name: b.Name, Size: b.Size})
	}
	return list
}

func removalOf(r replica.Removal) Removal {
	members := func(devices []crdt.Device) []Member {
		list := []Member{}
		for _, x := range devices {
			list = append(list, Member{Author: x.Card.Device.String(), Role: roles()[x.Role], Person: x.Card.Person.String(), InvitedBy: x.By.String(), Keeper: x.Keeper})
		}
		return list
	}
	return Removal{commitName(r.Commit), members(r.Removed), members(r.Invited), missingOf(r.Missing)}
}

// Revoke removes a person from a private document, and replaces its key. member is as in SetRole.
func (c *Client) Revoke(ctx context.Context, doc, member string, o RevokeOptions) (Removal, error) {
	return post[Removal](ctx, c, "doc/revoke", o.query(doc, member))
}

func (s *server) docRevoke(ctx context.Context, p *params, _ *stream) (any, error) {
	who, o := p.requireMember("member"), p.removeOptions()
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	removal, err := d.Remove(ctx, who, o)
	return result(removalOf(removal), err)
}

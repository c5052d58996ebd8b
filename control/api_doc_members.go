package control

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"iter"
	"net/url"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/node"
)

// Member is an author with a role in a document. In a private document it is a device, and has the other fields.
type Member struct {
	Author    string `json:"author"`
	Role      string `json:"role"`
	Person    string `json:"person,omitempty"`     // the same for all devices of a person; "" for a keeper or the recovery key
	InvitedBy string `json:"invited_by,omitempty"` // a device
	Keeper    bool   `json:"keeper,omitempty"`     // it has the role read, but no keys
	Self      bool   `json:"self,omitempty"`       // it is this node
}

// DocShareOptions are the terms of a document's ticket.
type DocShareOptions struct {
	Role     string // read, write or manage
	Author   string // public key in hex that gets the role at once; empty: the first peer to redeem the ticket
	Internet bool   // the members meet through the public IPFS network
}

// InviteOptions are the terms of an invitation by contact card.
type InviteOptions struct {
	Role string // read, write, manage or owner
	// SamePerson confirms that the card is a further device of a member. It gets that person's role instead of Role.
	SamePerson bool
	Internet   bool // the members meet through the public IPFS network
	Revive     bool // grants Role even if that restores edits which a cut has voided
}

// RevokeOptions are the terms of a removal. The zero value removes a person and keeps their work.
type RevokeOptions struct {
	Device bool     // removes only the named device
	Cut    []string // the last commits that stay valid; none keeps all that a remaining writer or keeper has accepted
}

func (o RevokeOptions) query(doc, member string) url.Values {
	q := url.Values{"doc": {doc}, "member": {member}, "cut": o.Cut}
	setFlag(q, "device", o.Device)
	return q
}

// Removal is the outcome of a removal.
type Removal struct {
	Commit  string   `json:"commit"`  // "" if nothing had to change
	Removed []Member `json:"removed"` // with their former roles
	Invited []Member `json:"invited"` // by a removed device; they stay
	// Missing lists the attachments of removed devices that the node has failed to fetch, without their paths.
	Missing []Attachment `json:"missing,omitempty"`
}

// LateWork is the edits of a removed or demoted device that its remover had not seen. They stay, since a writer or keeper
// had accepted them.
type LateWork struct {
	Doc       WorkspaceDoc `json:"doc"`
	Workspace string       `json:"workspace,omitempty"` // the ID of the one that the document is in
	Device    string       `json:"device"`
	Edits     int          `json:"edits"`
	By        []string     `json:"by"` // the devices that had accepted them
	// Cut discards these edits, as the cut of another removal of Device. It is empty if the removal of its inviter has ended
	// its role, whose cut then decides.
	Cut []string `json:"cut,omitempty"`
}

func lateWorkOf(w replica.LateWork) LateWork {
	return LateWork{Doc: workspaceDocOf(w.Doc), Workspace: commitName(w.Workspace), Device: w.Device.String(), Edits: len(w.Edits), By: stringsOf(w.By), Cut: stringsOf(w.Cut)}
}

// DocMembers yields the authors that have a role in a document.
func (c *Client) DocMembers(ctx context.Context, doc string) iter.Seq2[Member, error] {
	return items[Member](ctx, c, "doc/members", url.Values{"doc": {doc}})
}

// ShareDoc issues a ticket that grants role to author or, if author is empty, to the first peer that redeems it.
func (c *Client) ShareDoc(ctx context.Context, doc, role, author string) (Ticket, error) {
	return c.ShareDocWith(ctx, doc, DocShareOptions{Role: role, Author: author})
}

// ShareDocWith issues a ticket for a document.
func (c *Client) ShareDocWith(ctx context.Context, doc string, o DocShareOptions) (Ticket, error) {
	q := url.Values{"doc": {doc}, "role": {o.Role}, "author": {o.Author}}
	setFlag(q, "internet", o.Internet)
	return post[Ticket](ctx, c, "doc/share", q)
}

// Grant gives an author a role in a document.
func (c *Client) Grant(ctx context.Context, doc, author, role string) error {
	return c.command(ctx, "doc/grant", url.Values{"doc": {doc}, "role": {role}, "author": {author}})
}

// InviteCard gives a device a role in a private document at once. The ticket tells that device where the document is.
func (c *Client) InviteCard(ctx context.Context, doc, card string, o InviteOptions) (Ticket, error) {
	q := url.Values{"doc": {doc}, "card": {card}, "role": {o.Role}}
	setFlag(q, "same-person", o.SamePerson)
	setFlag(q, "revive", o.Revive)
	setFlag(q, "internet", o.Internet)
	return post[Ticket](ctx, c, "doc/invite", q)
}

// SetRole changes a person's role in a document. member is the key of the person or of one of their devices.
func (c *Client) SetRole(ctx context.Context, doc, member, role string) (Edited, error) {
	return post[Edited](ctx, c, "doc/role", url.Values{"doc": {doc}, "member": {member}, "role": {role}})
}

// Revoke removes a person from a document, and replaces the key of a private one. member is as in SetRole.
func (c *Client) Revoke(ctx context.Context, doc, member string, o RevokeOptions) (Removal, error) {
	return post[Removal](ctx, c, "doc/revoke", o.query(doc, member))
}

func (s *server) docMembers(ctx context.Context, r *request, d *replica.Doc) (any, error) {
	list, err := s.membersOf(ctx, d)
	if err != nil {
		return nil, err
	}
	return nil, sendAll(r.out, list)
}

func (s *server) membersOf(ctx context.Context, d *replica.Doc) (list []Member, err error) {
	if d.Private() {
		return s.devicesOf(ctx, d)
	}
	members, err := d.Members(ctx)
	for _, m := range members {
		list = append(list, Member{Author: m.Author.String(), Role: roles()[m.Role]})
	}
	return list, err
}

// devicesOf lists the members of a private document: people by descending role, each with all devices, then keepers,
// then the recovery key.
func (s *server) devicesOf(ctx context.Context, d *replica.Doc) ([]Member, error) {
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	devices, err := d.Devices(ctx)
	if err != nil {
		return nil, err
	}

	list := make([]Member, len(devices))
	highest := make(map[string]int) // by person
	for i, x := range devices {
		m := Member{Author: x.Card.Device.String(), Role: roles()[x.Role], InvitedBy: x.By.String(), Keeper: x.Keeper, Self: x.Card.Device == docs.Author()}
		if !x.Keeper && x.Role != commit.Recovery {
			m.Person = x.Card.Person.String()
			highest[m.Person] = max(highest[m.Person], int(x.Role))
		}
		list[i] = m
	}

	// Keepers and the recovery key have no person, so they sort after all people. rank orders one person's devices by
	// role, and puts the recovery key after the keepers.
	rank := func(m Member) int {
		if m.Role == roles()[commit.Recovery] {
			return -1
		}
		return slices.Index(roles(), m.Role)
	}
	slices.SortStableFunc(list, func(a, b Member) int {
		return cmp.Or(highest[b.Person]-highest[a.Person], cmp.Compare(a.Person, b.Person), rank(b)-rank(a))
	})
	return list, nil
}

// docShare issues a ticket. The role goes to the named author at once, or else to the first peer that redeems it.
func (s *server) docShare(ctx context.Context, r *request) (any, error) {
	o := node.DocShareOptions{Role: r.role(), Internet: r.flag("internet")}
	if author, named := r.author(); named {
		o.Author = &author
	}
	if r.err != nil {
		return nil, r.err
	}
	t, err := s.node.ShareDoc(ctx, r.text("doc"), o)
	return s.ticketOf(t.String()), err
}

// docGrant gives an author a role.
func (s *server) docGrant(ctx context.Context, r *request) (any, error) {
	role := r.role()
	author, named := r.author()
	if !named {
		r.refuse("author", errors.New("a public key is required"))
	}
	d, err := s.openDoc(ctx, r)
	if err != nil {
		return nil, err
	}
	id, err := d.SetRole(ctx, author, role)
	return Edited{Commit: commitName(id)}, err
}

func (s *server) docInvite(ctx context.Context, r *request) (any, error) {
	card, err := commit.ParseCard(r.text("card"))
	if err != nil {
		r.refuse("card", err)
	}
	o := node.DocShareOptions{Card: &card, SamePerson: r.flag("same-person"), Internet: r.flag("internet"), Revive: r.flag("revive")}
	if !o.SamePerson {
		o.Role = r.role()
		if o.Role == commit.None {
			r.fail("role", errors.New("use read, write, manage or owner"))
		}
	}
	if r.err != nil {
		return nil, r.err
	}
	t, err := s.node.ShareDoc(ctx, r.text("doc"), o)
	return s.ticketOf(t.String()), err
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

func (s *server) docRole(ctx context.Context, r *request) (any, error) {
	who, role := r.requireMember("member"), r.role()
	d, err := s.openDoc(ctx, r)
	if err != nil {
		return nil, err
	}
	id, err := d.SetRole(ctx, who, role)
	return Edited{Commit: commitName(id)}, err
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

func removalOf(r replica.Removal) Removal {
	return Removal{
		Commit: commitName(r.Commit), Removed: convert(r.Removed, memberOf), Invited: convert(r.Invited, memberOf),
		Missing: convert(r.Missing, missingOf),
	}
}

func memberOf(x crdt.Device) Member {
	return Member{Author: x.Card.Device.String(), Role: roles()[x.Role], Person: x.Card.Person.String(), InvitedBy: x.By.String(), Keeper: x.Keeper}
}

func (s *server) docRevoke(ctx context.Context, r *request) (any, error) {
	who, o := r.requireMember("member"), r.removeOptions()
	d, err := s.openDoc(ctx, r)
	if err != nil {
		return nil, err
	}
	removal, err := d.Remove(ctx, who, o)
	return removalOf(removal), err
}

func missingOf(b commit.Blob) Attachment { return attachmentOf(nil, b, false) }

// ownersIfPrivate refuses the role owner for a document of version 1 as an invalid parameter, before next runs.
func (s *server) ownersIfPrivate(next handler) handler {
	return func(ctx context.Context, r *request) (any, error) {
		if r.text("role") == roles()[commit.Owner] {
			d, err := s.openDoc(ctx, r)
			if err != nil {
				return nil, err
			}
			if !d.Private() {
				r.fail("role", errors.New("only a private document has owners; use read, write or manage"))
			}
		}
		return next(ctx, r)
	}
}

// roles returns the names of the roles, indexed by commit.Role. Only private documents have the last two.
func roles() []string { return []string{"none", "read", "write", "manage", "owner", "recovery"} }

func (p *params) role() commit.Role {
	for i, name := range roles()[:commit.Owner+1] {
		if p.query.Get("role") == name {
			return commit.Role(i)
		}
	}
	p.fail("role", errors.New("use none, read, write or manage, or owner in a private document"))
	return commit.None
}

// author reads the parameter author. ok is false if it is absent or invalid.
func (p *params) author() (a commit.Author, ok bool) {
	text := p.query.Get("author")
	if text == "" {
		return a, false
	}
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != len(a) {
		p.fail("author", errors.New("use an Ed25519 public key of 64 hex digits"))
		return a, false
	}
	return commit.Author(b), true
}

package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// Private documents are created by routes of their own. An older daemon refuses those, whereas it would ignore a
// parameter and create an unencrypted document.

// PrivateDoc is a new private document.
type PrivateDoc struct {
	Doc
	// RecoveryKey is the secret that reads the document and replaces its owners. No node stores it, so this is its
	// only copy. It is "" if the caller supplied the card of an existing key.
	RecoveryKey string `json:"recovery_key,omitempty"`
}

// CreatePrivateDoc creates a private document, which has version 2. The name may be empty. recoveryCard is the card of
// an existing recovery key. If it is "", the client generates a key, and the daemon sees only its card.
func (c *Client) CreatePrivateDoc(ctx context.Context, name, recoveryCard string) (PrivateDoc, error) {
	return c.postPrivate(ctx, "doc/create-private", url.Values{"name": {name}}, recoveryCard)
}

// ForkPrivateDoc is ForkDoc for a private copy of a document of either version. recoveryCard is as in CreatePrivateDoc.
func (c *Client) ForkPrivateDoc(ctx context.Context, doc, name, recoveryCard string, heads ...string) (PrivateDoc, error) {
	return c.postPrivate(ctx, "doc/fork-private", url.Values{"doc": {doc}, "name": {name}, "head": heads}, recoveryCard)
}

func (c *Client) postPrivate(ctx context.Context, route string, query url.Values, recoveryCard string) (PrivateDoc, error) {
	p := &params{query: url.Values{"recovery": {recoveryCard}}}
	card, key := p.recovery()
	if p.err != nil {
		return PrivateDoc{}, p.err
	}
	query.Set("recovery", card.String())
	d, err := post[Doc](ctx, c, route, query)
	if err != nil {
		return PrivateDoc{}, err
	}
	return PrivateDoc{Doc: d, RecoveryKey: key}, nil
}

// recovery reads the card of a recovery key. Without one, it generates a key and also returns its text.
// Errors never quote the parameter, which may be the secret by mistake.
func (p *params) recovery() (card commit.Card, key string) {
	text := p.text("recovery")
	if text == "" {
		k := replica.NewRecoveryKey()
		return k.Card(), k.String()
	}
	card, err := commit.ParseCard(text)
	if _, notKey := replica.ParseRecoveryKey(text); notKey == nil {
		err = errors.New("this is the secret key, not its card; to print the card: p2pnode doc recovery-key --card FILE")
	}
	if err != nil {
		p.refuse("recovery", err)
	}
	return card, ""
}

// refusePrivate refuses a request for privacy on a route that creates a document of version 1.
func (p *params) refusePrivate(route string) {
	if p.flag("private") || p.text("recovery") != "" {
		p.refuse("private", fmt.Errorf("this route creates an unencrypted document; use %s", route))
	}
}

// ownersIfPrivate refuses the role owner for a document of version 1 as an invalid parameter, before next runs.
func (s *server) ownersIfPrivate(next func(context.Context, *params, *stream) (any, error)) func(context.Context, *params, *stream) (any, error) {
	return func(ctx context.Context, p *params, out *stream) (any, error) {
		if p.text("role") == roles()[commit.Owner] {
			d, err := s.doc(ctx, p)
			if err != nil {
				return nil, err
			}
			if !d.Private() {
				p.fail("role", errors.New("only a private document has owners; use read, write or manage"))
			}
		}
		return next(ctx, p, out)
	}
}

func (s *server) docCreatePrivate(ctx context.Context, p *params, _ *stream) (any, error) {
	return s.newPrivate(ctx, p, func(docs *replica.Replica, o replica.PrivateOptions) (*replica.Doc, error) {
		return docs.CreatePrivate(ctx, p.text("name"), o)
	})
}

func (s *server) docForkPrivate(ctx context.Context, p *params, _ *stream) (any, error) {
	heads := p.heads()
	return s.newPrivate(ctx, p, func(_ *replica.Replica, o replica.PrivateOptions) (*replica.Doc, error) {
		d, err := s.doc(ctx, p)
		if err != nil {
			return nil, err
		}
		return d.ForkPrivate(ctx, p.text("name"), o, heads...)
	})
}

// newPrivate answers with the document that create makes under the request's recovery key.
func (s *server) newPrivate(ctx context.Context, p *params, create func(*replica.Replica, replica.PrivateOptions) (*replica.Doc, error)) (any, error) {
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	card, key := p.recovery()
	if card.Device == docs.Author() {
		p.refuse("recovery", errors.New("this is the card of this device; to make a recovery key: p2pnode doc recovery-key"))
	}
	if p.err != nil {
		return nil, p.err
	}
	d, err := create(docs, replica.PrivateOptions{Recovery: card})
	if err != nil {
		return nil, err
	}
	x, err := summaryOf(ctx, d)
	return result(PrivateDoc{Doc: x, RecoveryKey: key}, err)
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

// kindOf names what a commit of a private document holds.
func kindOf(c *commit.Commit) string {
	control, err := commit.ParseControl(c)
	switch {
	case err != nil || c.Envelope.IsEdit(): // a stored commit has a valid control
		return "edit"
	case control.Amendment != nil:
		return "members"
	case len(control.Horizon) > 0:
		return "horizon"
	case control.Epoch != commit.Digest{} || len(control.Wraps) > 0:
		return "keys"
	}
	return "merge"
}

// lockedError is the answer to a read whose result may be among the locked commits. It says whether a key will come.
func (s *server) lockedError(ctx context.Context, d *replica.Doc, locked int) error {
	members, err := s.devicesOf(ctx, d)
	if err != nil {
		return err
	}
	e := Explain(fmt.Errorf("read %s: %w; locked commits: %d", cmp.Or(d.Name(), d.ID().String()), crdt.ErrLocked, locked))
	switch self := slices.IndexFunc(members, func(m Member) bool { return m.Self }); {
	case self < 0:
		e.Hint, e.Retryable = "this device is not a member, and receives no keys; ask a manager for an invitation, with the output of: p2pnode card", false
	case members[self].Keeper:
		e.Hint, e.Retryable = "this node is a keeper, which stores the document but receives no keys; read it on a member's device", false
	}
	return e
}

// privateClasses returns the rows of classes for the errors that all uses of private documents share.
func privateClasses() []class {
	return []class{
		{CodeAuth, "", false, is(replica.ErrRemoved)}, // its message has the remedy
		{CodeAuth, "a member who can write sends the key at the next sync; keep the daemon running", true, is(crdt.ErrLocked)},
		{CodeGeneral, "nothing was changed: repeat the command", true, is(crdt.ErrEpoch)},
		{CodeNotFound, "to list the members: p2pnode doc writers NAME", false, is(crdt.ErrMember)},
		{CodeUsage, "", false, is(crdt.ErrVersion, replica.ErrPerson, replica.ErrRecoveryKey)},
	}
}

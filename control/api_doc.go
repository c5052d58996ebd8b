package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// Doc describes a document.
type Doc struct {
	ID      string   `json:"id"`
	Name    string   `json:"name,omitempty"` // local to this node
	Commits int      `json:"commits"`
	Heads   []string `json:"heads"`
	// Damaged describes the damage and its remedy, or is "".
	Damaged string `json:"damaged,omitempty"`
	// TicketState is "pending" or "refused" while a ticket's role has not been granted, else "".
	TicketState string `json:"ticket_state,omitempty"`
	// Recoverable lists, by their heads, the versions that the node saved before a removal voided work.
	Recoverable [][]string `json:"recoverable,omitempty"`
	// LostWork is set for an owner while work of a lost device is void: see Client.ReapplyDoc.
	LostWork *LostWork `json:"lost_work,omitempty"`
	// LateWork lists the edits of removed or demoted members that have turned up afterwards, and stay.
	LateWork []LateWork `json:"late_work,omitempty"`
	// Private is set for a document of version 2.
	Private bool `json:"private,omitempty"`
	// Workspace is set for the index of a workspace.
	Workspace bool `json:"workspace,omitempty"`
	// RemovedBy is the device that removed this one from a private document, once a member has proven that.
	RemovedBy string `json:"removed_by,omitempty"`
	// Unconfirmed is set while the node refuses edits: see Client.ConfirmDoc. A list of documents may lack a void removal.
	Unconfirmed *Unconfirmed `json:"unconfirmed,omitempty"`
	// Locked counts the commits that reads omit because a key is missing. A list of documents leaves it out.
	Locked int `json:"locked,omitempty"`
	// Deleted is set while the document is in the trash of its workspace. A list of documents leaves it out.
	Deleted *DeletedDoc `json:"deleted,omitempty"`
}

// PrivateDoc is a new private document.
type PrivateDoc struct {
	Doc
	// RecoveryKey is the secret that reads the document and replaces its owners. No node stores it, so this is its
	// only copy. It is "" if the caller supplied the card of an existing key.
	RecoveryKey string `json:"recovery_key,omitempty"`
}

// Docs yields the node's documents.
func (c *Client) Docs(ctx context.Context) iter.Seq2[Doc, error] {
	return items[Doc](ctx, c, "doc/ls", nil)
}

// MatchDocs yields the documents whose name contains text, ignoring case, or whose ID begins with it.
func (c *Client) MatchDocs(ctx context.Context, text string) iter.Seq2[Doc, error] {
	return items[Doc](ctx, c, "doc/ls", url.Values{"match": {text}})
}

// CreatePublicDoc creates a document of version 1, which any peer with its ID reads: see CreatePrivateDoc. The name may
// be empty.
func (c *Client) CreatePublicDoc(ctx context.Context, name string) (Doc, error) {
	return post[Doc](ctx, c, "doc/create", url.Values{"name": {name}, "public": {"true"}})
}

// OpenDoc joins a document by ticket or ID. With a ticket, name is the optional local name. OpenDoc waits for the
// document's first commit; a timeout of 0 means no limit.
func (c *Client) OpenDoc(ctx context.Context, ref, name string, timeout time.Duration) (Doc, error) {
	return post[Doc](ctx, c, "doc/open", withTimeout(url.Values{"doc": {ref}, "name": {name}}, timeout))
}

// ForkDoc creates a document from the content of doc, or from its version at heads.
func (c *Client) ForkDoc(ctx context.Context, doc, name string, heads ...string) (Doc, error) {
	return post[Doc](ctx, c, "doc/fork", url.Values{"doc": {doc}, "name": {name}, "head": heads})
}

// ForgetDoc removes a document from the node, given by its name or ID. It refuses as [replica.Replica.ForgetIfSent] does.
func (c *Client) ForgetDoc(ctx context.Context, doc string) error {
	return c.command(ctx, "doc/forget", url.Values{"doc": {doc}})
}

// ForceForgetDoc is ForgetDoc, but gives up the edits and attachments that no other device has.
func (c *Client) ForceForgetDoc(ctx context.Context, doc string) error {
	return c.command(ctx, "doc/forget", url.Values{"doc": {doc}, "force": {"true"}})
}

// CreatePrivateDoc creates a private document, which has version 2. The name may be empty. recoveryCard is the card of
// an existing recovery key. If it is "", the client generates a key, and the daemon sees only its card.
func (c *Client) CreatePrivateDoc(ctx context.Context, name, recoveryCard string) (PrivateDoc, error) {
	return c.postPrivate(ctx, "doc/create-private", url.Values{"name": {name}}, recoveryCard)
}

// ForkPrivateDoc is ForkDoc for a private copy of a document of either version. recoveryCard is as in CreatePrivateDoc.
// The node first fetches the attachments that it lacks. MissingAttachments lists those that it could not get.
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

// docList lists the documents whose name contains the parameter match, ignoring case, or whose ID begins with it.
func (s *server) docList(ctx context.Context, r *request, docs *replica.Replica) (any, error) {
	match := strings.ToLower(r.text("match"))
	for _, d := range docs.Docs() {
		if !strings.Contains(strings.ToLower(d.Name()), match) && !strings.HasPrefix(d.ID().String(), match) {
			continue
		}
		x, err := summaryOf(ctx, d)
		if err != nil && ctx.Err() == nil {
			x = Doc{ID: d.ID().String(), Name: d.Name(), Heads: []string{}, Private: d.Private(), Damaged: err.Error()} // the others are fine
		} else if err != nil {
			return nil, err
		}
		if err := r.out.item(x); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// docCreate creates a public document. It has no default, since a client that expects none would discard a recovery key.
func (s *server) docCreate(ctx context.Context, r *request) (any, error) {
	r.refusePrivate("doc/create-private")
	public := r.flag("public")
	if r.err != nil {
		return nil, r.err
	}
	if !public {
		return nil, &Error{Code: CodeUsage, Message: "create document: the request does not say whether it is public or private",
			Hint: "use doc/create-private, or send public=true for a document that any peer with its ID reads; an older p2pnode command needs an upgrade"}
	}
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	d, err := docs.CreatePublic(ctx, r.text("name"))
	if err != nil {
		return nil, err
	}
	return docOf(ctx, d)
}

// docOpen takes a ticket, a name or an ID.
func (s *server) docOpen(ctx context.Context, r *request, docs *replica.Replica) (any, error) {
	if !replica.HoldsTicket(r.text("doc")) && ticket.KindOf(r.text("doc")) == ticket.None {
		d, err := docs.Open(ctx, r.text("doc"))
		if err != nil {
			return nil, err
		}
		return docOf(ctx, d)
	}
	t, err := replica.ParseTicket(r.text("doc"))
	if err != nil {
		return nil, err
	}
	d, err := s.node.JoinDoc(ctx, t, r.text("name"))
	if err != nil {
		return nil, err
	}
	return docOf(ctx, d)
}

// docFork makes a copy of a document, as of a version if one is given.
func (s *server) docFork(ctx context.Context, r *request) (any, error) {
	heads, name := r.heads(), r.text("name")
	r.refusePrivate("doc/fork-private")
	d, err := s.openDoc(ctx, r)
	if err != nil {
		return nil, err
	}
	fork, err := d.Fork(ctx, name, heads...)
	if err != nil {
		return nil, err
	}
	return docOf(ctx, fork)
}

// docForget removes a document from this node.
func (s *server) docForget(ctx context.Context, r *request, docs *replica.Replica) (any, error) {
	forget := docs.ForgetIfSent
	if r.flag("force") {
		forget = docs.Forget
	}
	if r.err != nil {
		return nil, r.err
	}
	return nil, forget(ctx, r.text("doc"))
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

func (s *server) docCreatePrivate(ctx context.Context, r *request) (any, error) {
	return s.newPrivate(ctx, r, func(docs *replica.Replica, o replica.PrivateOptions) (*replica.Doc, error) {
		return docs.CreatePrivate(ctx, r.text("name"), o)
	})
}

func (s *server) docForkPrivate(ctx context.Context, r *request) (any, error) {
	heads := r.heads()
	return s.newPrivate(ctx, r, func(_ *replica.Replica, o replica.PrivateOptions) (*replica.Doc, error) {
		d, err := s.openDoc(ctx, r)
		if err == nil && len(heads) == 0 { // an index can have a saved version, like any document
			err = refuseWorkspace(r, d, "fork")
		}
		if err != nil {
			return nil, err
		}

		// Only the source's members have its attachments, and they are no members of the fork. One that is lost must not
		// keep the user from saving the rest, so doc/attachments/missing reports the failures.
		_ = s.node.FetchAttachments(ctx, d.ID())
		return d.ForkPrivate(ctx, r.text("name"), o, heads...)
	})
}

// newPrivate answers with the document that create makes under the request's recovery key.
func (s *server) newPrivate(ctx context.Context, r *request, create func(*replica.Replica, replica.PrivateOptions) (*replica.Doc, error)) (any, error) {
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	card, key := r.recovery()
	if card.Device == docs.Author() {
		r.refuse("recovery", errors.New("this is the card of this device; to make a recovery key: p2pnode doc recovery-key"))
	}
	if r.err != nil {
		return nil, r.err
	}
	d, err := create(docs, replica.PrivateOptions{Recovery: card})
	if err != nil {
		return nil, err
	}
	x, err := summaryOf(ctx, d)
	return PrivateDoc{Doc: x, RecoveryKey: key}, err
}

// docOf describes one document in full.
func docOf(ctx context.Context, d *replica.Doc) (any, error) {
	x, err := summaryOf(ctx, d)
	if err != nil || !x.Private || x.Damaged != "" {
		return x, err
	}
	x.Locked, err = d.Locked(ctx)
	u, _ := d.Unconfirmed(ctx) // now that it is loaded; Locked has reported any failure
	x.Unconfirmed = unconfirmedOf(u)
	if deleted, _ := d.Deleted(ctx); deleted != nil { // a damaged index must not lock its documents away
		x.Deleted = new(deletedOf(*deleted))
	}
	return x, err
}

// summaryOf describes a document without loading a private one.
func summaryOf(ctx context.Context, d *replica.Doc) (Doc, error) {
	heads, err := d.Heads(ctx)
	if err != nil {
		return Doc{}, err
	}
	n, err := d.Len(ctx)
	x := Doc{ID: d.ID().String(), Name: d.Name(), Commits: n, Heads: stringsOf(heads), Private: d.Private()}
	state, unread := d.TicketState(ctx)
	x.TicketState = string(state)
	if !errors.Is(unread, replica.ErrDamaged) {
		err = errors.Join(err, unread)
	}
	if by, removed := d.Removed(); removed {
		x.RemovedBy = by.String()
	}
	if err := d.Damage(); err != nil {
		x.Damaged = err.Error()
	}
	if w, unread := d.LostWork(ctx); unread == nil && !w.Empty() { // damage is reported above
		x.LostWork = new(lostWorkOf(w))
	}
	if late, unread := d.LateWork(ctx); unread == nil && len(late) > 0 {
		x.LateWork = convert(late, lateWorkOf)
	}
	if u, unread := d.Unconfirmed(ctx); unread == nil {
		x.Unconfirmed = unconfirmedOf(u)
	}
	versions, unread := d.Recoverable(ctx)
	if !errors.Is(unread, replica.ErrDamaged) {
		err = errors.Join(err, unread)
	}
	x.Workspace = d.IsWorkspace()
	x.Recoverable = convert(versions, stringsOf)
	return x, err
}

// docName returns the name of a document or, without one, its ID.
func docName(d *replica.Doc) string { return cmp.Or(d.Name(), d.ID().String()) }

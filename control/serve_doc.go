package control

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// roles returns the names of the roles, indexed by commit.Role. Only private documents have the last two.
func roles() []string { return []string{"none", "read", "write", "manage", "owner", "recovery"} }

// Pointer formats a path of keys as a JSON Pointer (RFC 6901): /a/b, with ~1 for a slash and ~0 for a tilde. The
// document's root is "".
func Pointer(path []string) string {
	var b strings.Builder
	for _, k := range path {
		b.WriteString("/" + strings.NewReplacer("~", "~0", "/", "~1").Replace(k))
	}
	return b.String()
}

// keys reads a path.
func (p *params) keys() []string {
	text := p.query.Get("path")
	if text == "" || text == "/" {
		return nil
	}
	if text[0] != '/' {
		p.fail("path", errors.New("begin the path with /, as in /title"))
		return nil
	}
	keys := strings.Split(text[1:], "/")
	for i := range keys {
		keys[i] = strings.NewReplacer("~1", "/", "~0", "~").Replace(keys[i])
	}
	return keys
}

// place reads a path below the document itself.
func (p *params) place() []string {
	path := p.keys()
	if len(path) == 0 {
		p.fail("path", errors.New("name a key, as in /title"))
	}
	return path
}

func (p *params) role() commit.Role {
	for i, name := range roles()[:commit.Owner+1] {
		if p.query.Get("role") == name {
			return commit.Role(i)
		}
	}
	p.fail("role", errors.New("use none, read, write or manage, or owner in a private document"))
	return commit.None
}

// author reads an author; absent is whoever.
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

// doc opens the document that a request is about.
func (s *server) doc(ctx context.Context, p *params) (*replica.Doc, error) {
	if p.err != nil {
		return nil, p.err
	}
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	return docs.Open(ctx, p.text("doc"))
}

// docOf describes one document in full.
func docOf(ctx context.Context, d *replica.Doc) (any, error) {
	x, err := summaryOf(ctx, d)
	if err == nil && x.Private && x.Damaged == "" {
		x.Locked, err = d.Locked(ctx)
	}
	return result(x, err)
}

// summaryOf describes a document without loading a private one.
func summaryOf(ctx context.Context, d *replica.Doc) (Doc, error) {
	heads, err := d.Heads(ctx)
	if err != nil {
		return Doc{}, err
	}
	n, err := d.Len(ctx)
	x := Doc{ID: d.ID().String(), Name: d.Name(), Commits: n, Heads: commitNames(heads), Private: d.Private()}
	state, unread := d.TicketState(ctx)
	if x.TicketState = string(state); !errors.Is(unread, replica.ErrDamaged) {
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
	versions, unread := d.Recoverable(ctx)
	if !errors.Is(unread, replica.ErrDamaged) {
		err = errors.Join(err, unread)
	}
	for _, heads := range versions {
		x.Recoverable = append(x.Recoverable, commitNames(heads))
	}
	return x, err
}

func commitNames(ids []commit.ID) []string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = id.String()
	}
	return names
}

func (s *server) docCreate(ctx context.Context, p *params, _ *stream) (any, error) {
	if p.refusePrivate("doc/create-private"); p.err != nil {
		return nil, p.err
	}
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	d, err := docs.Create(ctx, p.text("name"))
	if err != nil {
		return nil, err
	}
	return docOf(ctx, d)
}

// docList lists the documents whose name contains the parameter match, ignoring case, or whose ID begins with it.
func (s *server) docList(ctx context.Context, p *params, out *stream) (any, error) {
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	match := strings.ToLower(p.text("match"))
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
		if err := out.item(x); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (s *server) docGet(ctx context.Context, p *params, _ *stream) (any, error) {
	path := p.keys()
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	locked, err := d.Locked(ctx) // before Get, so that a key that arrives in between leaves no false "no value"
	if err != nil {
		return nil, err
	}
	v, ok, err := d.Get(ctx, path...)
	object, isObject := v.(map[string]any)
	switch {
	case err != nil:
		return nil, err
	case locked > 0 && (!ok || len(path) == 0 && isObject && len(object) == 0):
		return nil, s.lockedError(ctx, d, locked)
	case !ok:
		return nil, &Error{Code: CodeNotFound, Message: fmt.Sprintf("no value at %s", Pointer(path))}
	}
	return Value{Value: docvalue.PlainView(v), Locked: locked}, nil
}

// update makes one atomic edit and returns its last commit. Update comes first, since concurrent ones share a write
// to disk.
func update(ctx context.Context, d *replica.Doc, f func(*crdt.Tx) error) (Edited, error) {
	id, err := d.Update(ctx, f)
	if errors.Is(err, crdt.ErrFull) {
		var ids []commit.ID
		if ids, err = d.Transact(ctx, "", func(tx *crdt.Tx, _ []replica.Step) error { return f(tx) }); len(ids) > 0 {
			id = ids[len(ids)-1]
		}
	}
	if err != nil || id == (commit.ID{}) {
		return Edited{}, err
	}
	return Edited{Commit: id.String()}, nil
}

// A valueFunc returns the value that replaces another; nil deletes it.
type valueFunc func(old *docvalue.Node, tag docvalue.Tag) (*docvalue.Node, error)

func constant(v *docvalue.Node) valueFunc {
	return func(*docvalue.Node, docvalue.Tag) (*docvalue.Node, error) { return v, nil }
}

func targetOf(ctx context.Context, d *replica.Doc, tx *crdt.Tx, path []string) (docvalue.Target, error) {
	return docvalue.NewTarget(tx, path, func(keys ...string) (any, bool, error) { return d.Get(ctx, keys...) })
}

// setValue changes the value at a path of the latest version.
func (s *server) setValue(ctx context.Context, d *replica.Doc, path []string, f valueFunc) (Edited, error) {
	docs, err := s.node.Docs()
	if err != nil {
		return Edited{}, err
	}
	tag, replaced := docvalue.TagOf(docs.Author()), ""
	edited, err := update(ctx, d, func(tx *crdt.Tx) error {
		target, err := targetOf(ctx, d, tx, path)
		if err != nil {
			return err
		}
		v, err := f(target.Value(), tag)
		if err != nil {
			return fmt.Errorf("set %s: %w", docvalue.Describe(path), err)
		}
		replaced = docvalue.Replaced(target.Value(), v)
		return target.Set(v, tag)
	})
	edited.Replaced = replaced
	return edited, err
}

// docSet makes a place hold a JSON value.
// An object replaces the whole document if the path says "/": a missing path is more likely a mistake.
func (s *server) docSet(ctx context.Context, p *params, _ *stream) (any, error) {
	v, err := docvalue.ParseUntyped([]byte(p.text("value")))
	if err != nil {
		p.refuse("value", err)
	}
	var path []string
	if !v.IsObject() || p.text("path") != "/" {
		path = p.place()
	}
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	return result(s.setValue(ctx, d, path, v.Like))
}

func (s *server) docRemove(ctx context.Context, p *params, _ *stream) (any, error) {
	path := p.place()
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	return result(s.setValue(ctx, d, path, constant(nil)))
}

func (s *server) docWatch(ctx context.Context, p *params, out *stream) (any, error) {
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	for x, err := range d.Watch(ctx) {
		if err != nil {
			return nil, err
		}
		y := Delta{Path: Pointer(x.Path), Local: x.Local, Voided: x.Voided}
		if x.Author != (commit.Author{}) {
			y.Author = x.Author.String()
		}
		if y.Path == "" && d.Private() {
			if y.Locked, err = d.Locked(ctx); err != nil {
				return nil, err
			}
		}
		if err := out.item(y); err != nil {
			return nil, err
		}
	}
	return nil, ctx.Err()
}

func (s *server) docLog(ctx context.Context, p *params, out *stream) (any, error) {
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	for c, err := range d.Log(ctx) {
		if err != nil {
			return nil, err
		}
		b, err := c.Encode()
		if err != nil {
			return nil, err
		}
		e := Entry{ID: b.Cid().String(), Gen: c.Gen, Author: c.Author.String(), Time: time.UnixMilli(int64(c.Wall)).UTC(), Parents: []string{}, Size: len(c.Ops)}
		if c.Envelope != nil {
			e.Size, e.Kind = len(c.Envelope.Sealed), kindOf(c)
		}
		for _, x := range c.Parents {
			e.Parents = append(e.Parents, x.ID.String())
		}
		if err := out.item(e); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (s *server) docMembers(ctx context.Context, p *params, out *stream) (any, error) {
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	list, err := s.membersOf(ctx, d)
	if err != nil {
		return nil, err
	}
	for _, m := range list {
		if err := out.item(m); err != nil {
			return nil, err
		}
	}
	return nil, nil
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

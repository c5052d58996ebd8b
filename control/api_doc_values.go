package control

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// Value is a value in a document.
type Value struct {
	Value  any `json:"value"`
	Locked int `json:"locked,omitempty"` // as in Doc
}

// Edited holds the commit of an edit, or "" if nothing changed.
type Edited struct {
	Commit string `json:"commit"`
	// Replaced is "map" or "list" if a text has taken the place of one.
	Replaced string `json:"replaced,omitempty"`
}

// Delta describes a change to a document.
type Delta struct {
	Path   string `json:"path"` // as returned by Pointer; "" means any path
	Author string `json:"author,omitempty"`
	Local  bool   `json:"local,omitempty"`
	Voided bool   `json:"voided,omitempty"`
	Locked int    `json:"locked,omitempty"` // as in Doc; set only without a path
}

// Pointer formats a path of keys as a JSON Pointer (RFC 6901): /a/b, with ~1 for a slash and ~0 for a tilde. The
// document's root is "".
func Pointer(path []string) string {
	var b strings.Builder
	for _, k := range path {
		b.WriteString("/" + strings.NewReplacer("~", "~0", "/", "~1").Replace(k))
	}
	return b.String()
}

// DocPath locates a value: a document's name or ID, and a path as returned by Pointer.
type DocPath struct{ Doc, Path string }

func (d DocPath) query() url.Values { return url.Values{"doc": {d.Doc}, "path": {d.Path}} }

// GetDoc returns a value as JSON.
func (c *Client) GetDoc(ctx context.Context, at DocPath) (json.RawMessage, error) {
	v, err := get[struct{ Value json.RawMessage }](ctx, c, "doc/get", at.query())
	return v.Value, err
}

// DocAt returns a value of the version at heads, as JSON.
func (c *Client) DocAt(ctx context.Context, at DocPath, heads ...string) (json.RawMessage, error) {
	q := at.query()
	q["head"] = heads
	v, err := get[struct{ Value json.RawMessage }](ctx, c, "doc/at", q)
	return v.Value, err
}

// SetDoc sets a JSON value atomically, and records only the differences. Arrays hold only scalars.
func (c *Client) SetDoc(ctx context.Context, at DocPath, value string) (Edited, error) {
	q := at.query()
	q.Set("value", value)
	return postForm[Edited](ctx, c, "doc/set", q)
}

// RemoveDoc removes a value.
func (c *Client) RemoveDoc(ctx context.Context, at DocPath) (Edited, error) {
	return post[Edited](ctx, c, "doc/rm", at.query())
}

// PutText replaces a text with the content of a reader, committing only the differences.
func (c *Client) PutText(ctx context.Context, at DocPath, text io.Reader) (Edited, error) {
	return postBody[Edited](ctx, c, "doc/text", at.query(), text, "text/plain; charset=utf-8")
}

// WatchDoc yields a document's changes until ctx ends.
func (c *Client) WatchDoc(ctx context.Context, doc string) iter.Seq2[Delta, error] {
	return items[Delta](ctx, c, "doc/watch", url.Values{"doc": {doc}})
}

func (s *server) docGet(ctx context.Context, _ *request, d *replica.Doc, path []string) (any, error) {
	locked, err := d.Locked(ctx) // before Get, so that a key that arrives in between leaves no false "no value"
	if err != nil {
		return nil, err
	}
	v, ok, err := d.Get(ctx, path...)
	object, isObject := v.(map[string]any)
	switch {
	case err != nil:
		return nil, err
	case locked > 0 && (!ok || (len(path) == 0 && isObject && len(object) == 0)):
		return nil, s.lockedError(ctx, d, locked)
	case !ok:
		return nil, &Error{Code: CodeNotFound, Message: fmt.Sprintf("no value at %s", Pointer(path))}
	}
	return Value{Value: docvalue.PlainView(v), Locked: locked}, nil
}

// oneCommitBytes is the size of a value up to which its edit probably fits in one commit.
const oneCommitBytes = 32 << 10

// update makes one atomic edit with a value of about size bytes, and returns its last commit. For a small one Update comes
// first, since concurrent ones share a write to disk. For a large one it would only do the work twice.
func update(ctx context.Context, d *replica.Doc, size int, f func(*crdt.Tx) error) (Edited, error) {
	if size <= oneCommitBytes {
		if id, err := d.Update(ctx, f); !errors.Is(err, crdt.ErrFull) {
			return Edited{Commit: commitName(id)}, err
		}
	}
	ids, err := d.Transact(ctx, "", func(tx *crdt.Tx, _ []replica.Step) error { return f(tx) })
	if len(ids) == 0 {
		return Edited{}, err
	}
	return Edited{Commit: commitName(ids[len(ids)-1])}, err
}

// A valueFunc returns the value that replaces that of a target; nil deletes it.
type valueFunc func(target docvalue.Target, tag docvalue.Tag) (*docvalue.Node, error)

func constant(v *docvalue.Node) valueFunc {
	return func(docvalue.Target, docvalue.Tag) (*docvalue.Node, error) { return v, nil }
}

func targetOf(ctx context.Context, d *replica.Doc, tx *crdt.Tx, path []string) (docvalue.Target, error) {
	return docvalue.NewTarget(tx, path, func(keys ...string) (any, bool, error) { return d.Get(ctx, keys...) })
}

// setValue changes the value at a path of the latest version. For size, see update.
func (s *server) setValue(ctx context.Context, d *replica.Doc, path []string, size int, f valueFunc) (Edited, error) {
	docs, err := s.node.Docs()
	if err != nil {
		return Edited{}, err
	}
	return setTarget(ctx, d, docs.Author(), path, size, f)
}

func setTarget(ctx context.Context, d *replica.Doc, author commit.Author, path []string, size int, f valueFunc) (Edited, error) {
	tag, replaced := docvalue.TagOf(author), ""
	edited, err := update(ctx, d, size, func(tx *crdt.Tx) error {
		target, err := targetOf(ctx, d, tx, path)
		if err != nil {
			return err
		}
		v, err := f(target, tag)
		if err != nil {
			return fmt.Errorf("set %s: %w", docvalue.Describe(path), err)
		}
		if err := ctx.Err(); err != nil { // a large value has taken seconds, and its client may have left
			return fmt.Errorf("set %s: nothing was changed: %w", docvalue.Describe(path), err)
		}
		replaced = docvalue.Replaced(target.Value(), v)
		return target.Set(v, tag)
	})
	edited.Replaced = replaced
	return edited, err
}

// untyped reads a value in the plain form, and the path at which it is set. Only an object may replace the root.
func (p *params) untyped(data []byte) (valueFunc, []string) {
	parse := sync.OnceValues(func() (docvalue.Untyped, error) { return docvalue.ParseUntyped(data) })
	size, isObject := docvalue.LeastSize(data), true
	if size <= crdt.TransactionSizeMax { // a larger object is parsed only if the document has enough of it
		v, err := parse()
		if err != nil {
			p.refuse("value", err)
		}
		isObject = v.IsObject()
	}
	var path []string
	if !isObject || p.text("path") != "/" {
		path = p.place()
	}

	return func(t docvalue.Target, tag docvalue.Tag) (*docvalue.Node, error) {
		if err := docvalue.CheckSize(size, t.Value()); err != nil {
			return nil, err
		}
		v, err := parse()
		if err != nil {
			return nil, err
		}
		return v.Like(t.Value(), tag)
	}, path
}

// docSet sets the JSON value at a path.
func (s *server) docSet(ctx context.Context, r *request) (any, error) {
	value, path := r.untyped([]byte(r.text("value")))
	d, err := s.openDoc(ctx, r)
	if err != nil {
		return nil, err
	}
	return s.setValue(ctx, d, path, len(r.text("value")), value)
}

func (s *server) docRemove(ctx context.Context, _ *request, d *replica.Doc, path []string) (any, error) {
	return s.setValue(ctx, d, path, 0, constant(nil))
}

func (s *server) docWatch(ctx context.Context, r *request, d *replica.Doc) (any, error) {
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
		if err := r.out.item(y); err != nil {
			return nil, err
		}
	}
	return nil, ctx.Err()
}

// docAt returns the value at a path in the version with the given heads.
func (s *server) docAt(ctx context.Context, r *request) (any, error) {
	path, heads := r.keys(), r.heads()
	if len(heads) == 0 {
		r.refuse("head", errors.New("at least one commit is required"))
	}
	d, err := s.openDoc(ctx, r)
	if err != nil {
		return nil, err
	}
	past, err := d.At(ctx, heads...)
	if err != nil {
		return nil, err
	}
	if locked := past.Locked(); locked > 0 {
		return nil, s.lockedError(ctx, d, locked)
	}
	v, ok := past.Get(path...)
	if !ok {
		return nil, &Error{Code: CodeNotFound, Message: fmt.Sprintf("no value at %s in that version", Pointer(path))}
	}
	return Value{Value: docvalue.PlainView(v)}, nil
}

// textBytesMax is the longest text in bytes that is put at once: as much as an edit holds.
const textBytesMax = 32 << 20

// docText replaces a text with the body, and commits only the differences.
func (s *server) docText(ctx context.Context, r *request) (any, error) {
	var body bytes.Buffer
	_, err := body.ReadFrom(http.MaxBytesReader(nil, r.http.Body, textBytesMax))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return nil, &Error{Code: CodeUsage, Message: fmt.Sprintf("read text: it exceeds %d MiB", textBytesMax>>20),
			Hint: "store a file with p2pnode doc attach", cause: err}
	}
	if err != nil {
		return nil, &Error{Code: CodeUsage, Message: fmt.Sprintf("read text: %v", err), cause: err}
	}
	if !utf8.Valid(body.Bytes()) {
		return nil, &Error{Code: CodeUsage, Message: "read text: not UTF-8",
			Hint: "save the file as UTF-8, or convert it: iconv -f LATIN1 -t UTF-8 FILE"}
	}
	path := r.place()
	d, err := s.openDoc(ctx, r)
	if err != nil {
		return nil, err
	}
	return s.setValue(ctx, d, path, body.Len(), constant(docvalue.New(docvalue.Text).WithText(body.String())))
}

// lockedError is the answer to a read whose result may be among the locked commits. It says whether a key will come.
func (s *server) lockedError(ctx context.Context, d *replica.Doc, locked int) error {
	members, err := s.devicesOf(ctx, d)
	if err != nil {
		return err
	}
	e := Explain(fmt.Errorf("read %s: %w; locked commits: %d", docName(d), crdt.ErrLocked, locked))
	switch self := slices.IndexFunc(members, func(m Member) bool { return m.Self }); {
	case self < 0:
		e.Hint, e.Retryable = "this device is not a member, and receives no keys; ask a manager for an invitation, with the output of: p2pnode card", false
	case members[self].Keeper:
		e.Hint, e.Retryable = "this node is a keeper, which stores the document but receives no keys; read it on a member's device", false
	}
	return e
}

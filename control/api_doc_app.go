package control

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/doc/doccache"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// The routes for apps see a document as package crdt/app does. A path consists of keys and item IDs, and a version of ""
// is the latest. docs/reference/control-api.md defines the JSON of values and operations.

// Snapshot is a value at one version.
type Snapshot struct {
	Value   json.RawMessage `json:"value"`
	Version string          `json:"version"`
	Locked  int             `json:"locked,omitempty"` // as in Doc
}

// ReadOptions configure ReadDoc. The zero value reads the latest version, with the tags of its types.
type ReadOptions struct {
	Version string
	Plain   bool // omit the tags
}

// EditOptions configure EditDoc. The zero value edits the latest version, without an undo history.
type EditOptions struct {
	Base     string // the version that the operations were made against
	Origin   string // labels the change, and names the undo history
	Unit     string // of positions in texts: "runes" (the default), "utf16" or "bytes"
	NewGroup bool   // start a new group of undo, however soon the edit follows the previous one
	// Formats declares the scopes of an app's own formats for [Client.EditRichText], as "NAME=SCOPE,...". A scope is
	// "growing", "fixed" or "line".
	Formats string
}

// Applied is the result of an edit, an undo or a redo.
type Applied struct {
	// Version is the first that has the edit. It also has all others that had arrived by then.
	Version string   `json:"version"`
	Changed bool     `json:"changed"`       // the operations changed the base version
	IDs     []string `json:"ids,omitempty"` // of the item of each insertion
	Undo    int      `json:"undo"`          // groups that the origin can undo
	Redo    int      `json:"redo"`
	// Replaced is "map" or "list" if a text has taken the place of one.
	Replaced string `json:"replaced,omitempty"`
}

// Change is the step from one version to the next.
type Change struct {
	From    string          `json:"from"`
	To      string          `json:"to"`
	Ops     json.RawMessage `json:"ops"`               // as EditDoc takes them
	Authors []string        `json:"authors,omitempty"` // devices
	Local   bool            `json:"local,omitempty"`   // this device has made it
	Origin  string          `json:"origin,omitempty"`
}

// Cursor is a position in a text that keeps its place under edits. Its JSON is that of package crdt/app.
type Cursor struct {
	Version string   `json:"version"`
	Path    []string `json:"path"`
	Pos     int      `json:"pos"`            // in code points
	Left    bool     `json:"left,omitempty"` // it follows the preceding character instead of the next
}

// Position is a position in a text at one version, in every unit.
type Position struct {
	Version string `json:"version"`
	Runes   int    `json:"runes"`
	UTF16   int    `json:"utf16"`
	Bytes   int    `json:"bytes"`
}

// The events that WaitDoc waits for.
const (
	UntilSynced   = "synced"   // another device has the version on disk, or the document has no other member
	UntilKept     = "kept"     // a keeper has it, with the attachments
	UntilReceived = "received" // this node has it
)

type cursorResult struct {
	Cursor Cursor `json:"cursor"`
}

const (
	// opsBytesMax bounds the JSON of one edit: twice the edits that a transaction holds, for escapes.
	opsBytesMax = 2 * crdt.TransactionSizeMax
	// originSizeMax bounds an origin in bytes. Every version in memory has one.
	originSizeMax = 256
)

// ReadDoc returns a value with its version.
func (c *Client) ReadDoc(ctx context.Context, at DocPath, o ReadOptions) (Snapshot, error) {
	q := at.query()
	q.Set("version", o.Version)
	q.Set("plain", strconv.FormatBool(o.Plain))
	return get[Snapshot](ctx, c, "doc/read", q)
}

// EditDoc applies a JSON array of operations atomically. Edits that have arrived since o.Base merge with them as
// concurrent ones do.
func (c *Client) EditDoc(ctx context.Context, doc string, ops io.Reader, o EditOptions) (Applied, error) {
	q := url.Values{"doc": {doc}, "base": {o.Base}, "origin": {o.Origin}, "unit": {o.Unit}, "new-group": {strconv.FormatBool(o.NewGroup)}}
	return postBody[Applied](ctx, c, "doc/edit", q, ops, "application/json")
}

// UndoDoc reverts the latest group of an origin's edits.
func (c *Client) UndoDoc(ctx context.Context, doc, origin string) (Applied, error) {
	return post[Applied](ctx, c, "doc/undo", url.Values{"doc": {doc}, "origin": {origin}})
}

// RedoDoc reverts the latest UndoDoc, unless the origin has made an edit since.
func (c *Client) RedoDoc(ctx context.Context, doc, origin string) (Applied, error) {
	return post[Applied](ctx, c, "doc/redo", url.Values{"doc": {doc}, "origin": {origin}})
}

// DocChanges yields the changes after a version until ctx ends. If after is "", the first change sets the whole
// document. unit is as in EditOptions.
func (c *Client) DocChanges(ctx context.Context, doc, after, unit string) iter.Seq2[Change, error] {
	return items[Change](ctx, c, "doc/changes", url.Values{"doc": {doc}, "after": {after}, "unit": {unit}})
}

// DocCursor returns a cursor at a position of a text in a version. unit is as in EditOptions.
func (c *Client) DocCursor(ctx context.Context, at DocPath, version string, pos int, unit string) (Cursor, error) {
	q := url.Values{"doc": {at.Doc}, "path": {at.Path}, "version": {version}, "pos": {strconv.Itoa(pos)}, "unit": {unit}}
	r, err := get[cursorResult](ctx, c, "doc/cursor", q)
	return r.Cursor, err
}

// LocateCursor returns a cursor's position in a version.
func (c *Client) LocateCursor(ctx context.Context, doc string, cursor Cursor, version string) (Position, error) {
	data, _ := json.Marshal(cursor) // it has only strings and numbers
	return get[Position](ctx, c, "doc/locate", url.Values{"doc": {doc}, "cursor": {string(data)}, "version": {version}})
}

// WaitDoc waits until a version is synced, kept or received. A timeout of 0 means no limit.
func (c *Client) WaitDoc(ctx context.Context, doc, version, until string, timeout time.Duration) error {
	q := url.Values{"doc": {doc}, "version": {version}, "until": {until}}
	return c.command(ctx, "doc/wait", withTimeout(q, timeout))
}

// docRead answers doc/read with a Snapshot of the value at a path, in the requested version or the current one. While
// some commits cannot be decrypted, a missing value may be among them, so it is reported as locked instead.
func (s *server) docRead(ctx context.Context, r *request, d *doccache.Doc) (any, error) {
	path, version, plain := r.keys(), r.version("version"), r.flag("plain")
	if r.err != nil {
		return nil, r.err
	}
	state, err := d.At(ctx, version)
	if err != nil {
		return nil, err
	}
	locked, err := d.Replica.Locked(ctx)
	if err != nil {
		return nil, err
	}
	v, _ := state.Root.Find(path...)
	switch empty := len(path) == 0 && docvalue.Equal(v, docvalue.New(docvalue.Object)); {
	case locked > 0 && (v == nil || empty):
		return nil, s.lockedError(ctx, d.Replica, locked)
	case v == nil:
		return nil, fmt.Errorf("value %s: %w", docvalue.Describe(path), docvalue.ErrNotFound)
	}
	form := v.JSON
	if plain {
		form = v.PlainJSON
	}
	data, err := json.Marshal(form())
	return Snapshot{Value: data, Version: state.Version, Locked: locked}, err
}

// An editRequest is an edit whose Func is yet to be made from its body.
type editRequest struct {
	doctree.Edit
	body     []byte
	newGroup bool
}

func readEdit(r *request) (e editRequest, err error) {
	e.Edit = doctree.Edit{Base: r.version("base"), Origin: r.origin()}
	e.newGroup = r.flag("new-group")
	if r.err != nil {
		return e, r.err
	}
	if e.body, err = io.ReadAll(io.LimitReader(r.http.Body, opsBytesMax+1)); err != nil {
		return e, &Error{Code: CodeUsage, Message: fmt.Sprintf("read operations: %v", err), cause: err}
	}
	if len(e.body) > opsBytesMax {
		return e, fmt.Errorf("read operations: the JSON exceeds the limit of %d bytes: %w", opsBytesMax, crdt.ErrFull)
	}
	return e, nil
}

// run makes the edit, and adds the version and the undo history to its result.
func (e editRequest) run(ctx context.Context, d *doccache.Doc, applied *Applied) (err error) {
	if e.Origin != "" {
		e.Undoer = d.Undoer(e.Origin)
		if e.newGroup {
			e.Undoer.EndGroup()
		}
	}
	applied.Version, err = d.Edit(ctx, e.Edit)
	if e.Undoer != nil {
		applied.Undo, applied.Redo = e.Undoer.Len()
	}
	return err
}

// docEdit applies the operations in the body to a base version.
func docEdit(ctx context.Context, r *request, d *doccache.Doc) (any, error) {
	unit := r.unit()
	e, err := readEdit(r)
	if err != nil {
		return nil, err
	}

	// Operations name an attachment only by its root, so the decoder looks up its key.
	finder := attachmentFinder{doc: d, base: e.Base}
	find := func(root, version string) (commit.Blob, error) { return finder.find(ctx, root, version) }
	script, err := docvalue.Decoder{Tag: d.Tag(), Unit: unit, Attachment: find}.Script(e.body)
	if err != nil {
		return nil, err
	}

	applied := Applied{IDs: script.IDs()}
	e.Func = func(base *docvalue.Node) (*docvalue.Node, error) {
		draft, err := script.Apply(base)
		applied.Changed = !docvalue.Equal(base, draft)
		applied.Replaced = script.Replaced(base, draft)
		return draft, err
	}
	err = e.run(ctx, d, &applied)
	return applied, err
}

// revert makes the route for undo or redo.
func revert(f func(*doctree.Undoer, context.Context) (string, error)) handlerOf[*doccache.Doc] {
	return func(ctx context.Context, r *request, d *doccache.Doc) (any, error) {
		origin := r.origin()
		if origin == "" {
			r.refuse("origin", errors.New("name the origin of the edits"))
		}
		if r.err != nil {
			return nil, r.err
		}
		u := d.Undoer(origin)
		version, err := f(u, ctx)
		undo, redo := u.Len()
		return Applied{Version: version, Changed: true, Undo: undo, Redo: redo}, err
	}
}

func docChanges(ctx context.Context, r *request, d *doccache.Doc) (any, error) {
	unit := r.unit()
	return nil, streamChanges(ctx, r, d, func(_ *docvalue.Node, c doctree.Change) (any, error) {
		ops := slices.DeleteFunc(c.Ops, func(op docvalue.Op) bool { return op.Action == docvalue.Format })
		return convert(ops, func(op docvalue.Op) any { return op.JSON(unit) }), nil
	})
}

// streamChanges streams the changes after a version. Without one, the first change sets the whole document. opsOf
// returns a change's operations for JSON, given the root before it.
func streamChanges(ctx context.Context, r *request, d *doccache.Doc, opsOf func(*docvalue.Node, doctree.Change) (any, error)) error {
	after := r.version("after")
	if r.err != nil {
		return r.err
	}

	send := func(before *docvalue.Node, c doctree.Change) error {
		ops, err := opsOf(before, c)
		if err != nil {
			return err
		}
		data, err := json.Marshal(ops)
		if err != nil {
			return err
		}
		return r.out.item(Change{
			From:    c.From,
			To:      c.To.Version,
			Ops:     data,
			Authors: stringsOf(c.To.Authors),
			Local:   c.To.Local,
			Origin:  c.To.Origin,
		})
	}

	// The stream opens with one event at once: the whole document, or a confirmation of the client's version.
	last, err := d.At(ctx, after)
	if err != nil {
		return err
	}
	if after == "" {
		err = send(nil, doctree.Change{To: doctree.State{Version: last.Version, Root: last.Root}, Ops: docvalue.Diff(nil, last.Root)})
	} else {
		err = r.out.progress(nil) // the client learns that its version is accepted
	}
	if err != nil {
		return err
	}

	for c, err := range d.Changes(ctx, last.Version) {
		if err != nil {
			return err
		}
		if err := send(last.Root, c); err != nil {
			return err
		}
		last = c.To
	}
	return ctx.Err()
}

func docCursor(ctx context.Context, r *request, d *doccache.Doc) (any, error) {
	path, version, unit, left := r.place(), r.version("version"), r.unit(), r.flag("left")
	var pos uint32
	if json.Unmarshal([]byte(r.text("pos")), &pos) != nil {
		r.fail("pos", errors.New("use a position from 0 on"))
	}
	if r.err != nil {
		return nil, r.err
	}
	state, err := d.At(ctx, version)
	if err != nil {
		return nil, err
	}
	c, err := state.Cursor(path, int(min(pos, math.MaxInt32)), unit)
	c.Left = left
	return cursorResult{Cursor(c)}, err
}

func docLocate(ctx context.Context, r *request, d *doccache.Doc) (any, error) {
	version := r.version("version")
	var c Cursor
	if err := json.Unmarshal([]byte(r.text("cursor")), &c); err != nil || c.Version == "" {
		r.refuse("cursor", errors.New("use the JSON of a cursor from doc/cursor"))
	}
	if r.err != nil {
		return nil, r.err
	}
	state, err := d.At(ctx, version)
	if err != nil {
		return nil, err
	}
	at, err := d.Locate(ctx, doctree.Cursor(c), state.Version)
	return Position{Version: state.Version, Runes: at.Runes, UTF16: at.UTF16, Bytes: at.Bytes}, err
}

// docWait waits until a version has reached this node, another device or a keeper.
func docWait(ctx context.Context, r *request, d *doccache.Doc) (any, error) {
	heads, _ := doctree.Heads(r.version("version"))
	switch until := r.text("until"); {
	case r.err != nil:
	case until == UntilSynced || until == "":
		return nil, d.Replica.WaitDelivered(ctx, heads...)
	case until == UntilKept:
		return nil, d.Replica.WaitKept(ctx, heads...)
	case until != UntilReceived:
		r.fail("until", errors.New("use synced, kept or received"))
	case len(heads) > 0:
		return nil, d.Wait(ctx, heads)
	}
	return nil, r.err
}

// version reads a version, which is "" for the latest.
func (p *params) version(name string) string {
	if _, err := doctree.Heads(p.text(name)); err != nil {
		p.refuse(name, errors.New("use a version that a read, an edit or a change has returned"))
	}
	return p.text(name)
}

func (p *params) unit() docvalue.Unit {
	u := cmp.Or(docvalue.Unit(p.text("unit")), docvalue.Runes)
	if u != docvalue.Runes && u != docvalue.UTF16 && u != docvalue.Bytes {
		p.fail("unit", errors.New("use runes, utf16 or bytes"))
	}
	return u
}

func (p *params) origin() string {
	if len(p.text("origin")) > originSizeMax {
		p.refuse("origin", fmt.Errorf("use at most %d bytes", originSizeMax))
	}
	return p.text("origin")
}

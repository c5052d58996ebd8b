package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/doc/mirror"
	"github.com/p2pnode/p2pnode/internal/doc/mirrorcache"
)

func (s *server) docRead(ctx context.Context, p *params, d *mirrorcache.Doc, _ *stream) (any, error) {
	path, version, plain := p.keys(), p.version("version"), p.flag("plain")
	if p.err != nil {
		return nil, p.err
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
	return result(Snapshot{Value: data, Version: state.Version, Locked: locked}, err)
}

// docEdit applies the operations in the body to a base version.
func docEdit(ctx context.Context, p *params, d *mirrorcache.Doc, r *http.Request) (any, error) {
	e := mirror.Edit{Base: p.version("base"), Origin: p.origin()}
	unit, newGroup := p.unit(), p.flag("new-group")
	if p.err != nil {
		return nil, p.err
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, opsBytesMax+1))
	if err != nil {
		return nil, &Error{Code: CodeUsage, Message: fmt.Sprintf("read operations: %v", err), cause: err}
	}
	if len(body) > opsBytesMax {
		return nil, fmt.Errorf("read operations: the JSON exceeds the limit of %d bytes: %w", opsBytesMax, crdt.ErrFull)
	}
	finder := attachmentFinder{doc: d, base: e.Base}
	find := func(root, version string) (commit.Blob, error) { return finder.find(ctx, root, version) }
	script, err := docvalue.Decoder{Tag: d.Tag(), Unit: unit, Attachment: find}.Script(body)
	if err != nil {
		return nil, err
	}
	applied := Applied{IDs: script.IDs()}
	e.Func = func(base *docvalue.Node) (*docvalue.Node, error) {
		draft, err := script.Apply(base)
		applied.Changed, applied.Replaced = !docvalue.Equal(base, draft), script.Replaced(base, draft)
		return draft, err
	}
	if e.Origin != "" {
		if e.Undoer = d.Undoer(e.Origin); newGroup {
			e.Undoer.EndGroup()
		}
	}
	if applied.Version, err = d.Edit(ctx, e); e.Undoer != nil {
		applied.Undo, applied.Redo = e.Undoer.Len()
	}
	return result(applied, err)
}

// revert makes the route for undo or redo.
func revert(f func(*mirror.Undoer, context.Context) (string, error)) mirroredRoute {
	return func(ctx context.Context, p *params, d *mirrorcache.Doc, _ *stream) (any, error) {
		origin := p.origin()
		if origin == "" {
			p.refuse("origin", errors.New("name the origin of the edits"))
		}
		if p.err != nil {
			return nil, p.err
		}
		u := d.Undoer(origin)
		version, err := f(u, ctx)
		undo, redo := u.Len()
		return result(Applied{Version: version, Changed: true, Undo: undo, Redo: redo}, err)
	}
}

// docChanges streams the changes after a version. Without one, the first change sets the whole document.
func docChanges(ctx context.Context, p *params, d *mirrorcache.Doc, out *stream) (any, error) {
	after, unit := p.version("after"), p.unit()
	if p.err != nil {
		return nil, p.err
	}
	send := func(c mirror.Change) error {
		change, err := changeOf(c, unit)
		if err != nil {
			return err
		}
		return out.item(change)
	}
	first, err := d.At(ctx, after)
	if err == nil && after == "" {
		err = send(mirror.Change{To: mirror.State{Version: first.Version}, Ops: docvalue.Diff(nil, first.Root)})
	} else if err == nil {
		err = out.progress(nil) // the client learns that its version is accepted
	}
	if err != nil {
		return nil, err
	}
	for c, err := range d.Changes(ctx, first.Version) {
		if err == nil {
			err = send(c)
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, ctx.Err()
}

func changeOf(c mirror.Change, unit docvalue.Unit) (change Change, err error) {
	change = Change{From: c.From, To: c.To.Version, Local: c.To.Local, Origin: c.To.Origin}
	for _, a := range c.To.Authors {
		change.Authors = append(change.Authors, a.String())
	}
	ops := make([]any, len(c.Ops))
	for i, op := range c.Ops {
		ops[i] = op.JSON(unit)
	}
	change.Ops, err = json.Marshal(ops)
	return change, err
}

func docCursor(ctx context.Context, p *params, d *mirrorcache.Doc, _ *stream) (any, error) {
	path, version, unit, left := p.place(), p.version("version"), p.unit(), p.flag("left")
	var pos uint32
	if json.Unmarshal([]byte(p.text("pos")), &pos) != nil {
		p.fail("pos", errors.New("use a position from 0 on"))
	}
	if p.err != nil {
		return nil, p.err
	}
	state, err := d.At(ctx, version)
	if err != nil {
		return nil, err
	}
	c, err := state.Cursor(path, int(pos), unit)
	c.Left = left
	return result(cursorResult{Cursor(c)}, err)
}

type cursorResult struct {
	Cursor Cursor `json:"cursor"`
}

func docLocate(ctx context.Context, p *params, d *mirrorcache.Doc, _ *stream) (any, error) {
	version := p.version("version")
	var c Cursor
	if err := json.Unmarshal([]byte(p.text("cursor")), &c); err != nil || c.Version == "" {
		p.refuse("cursor", errors.New("use the JSON of a cursor from doc/cursor"))
	}
	if p.err != nil {
		return nil, p.err
	}
	state, err := d.At(ctx, version)
	if err != nil {
		return nil, err
	}
	at, err := d.Locate(ctx, mirror.Cursor(c), state.Version)
	return result(Position{Version: state.Version, Runes: at.Runes, UTF16: at.UTF16, Bytes: at.Bytes}, err)
}

// docWait waits until a version has reached this node, another device or a keeper.
func docWait(ctx context.Context, p *params, d *mirrorcache.Doc, _ *stream) (any, error) {
	heads, _ := mirror.Heads(p.version("version"))
	switch until := p.text("until"); {
	case p.err != nil:
	case until == UntilSynced || until == "":
		return nil, d.Replica.Delivered(ctx, heads...)
	case until == UntilKept:
		return nil, d.Replica.DeliveredToKeeper(ctx, heads...)
	case until != UntilReceived:
		p.fail("until", errors.New("use synced, kept or received"))
	case len(heads) > 0:
		return nil, d.Wait(ctx, heads)
	}
	return nil, p.err
}

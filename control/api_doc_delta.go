package control

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/internal/base/marks"
	"github.com/p2pnode/p2pnode/internal/doc/doccache"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/doc/quill"
)

// These routes see one text with its formats, as deltas of the Quill editor. All other routes see only its characters.

// ReadRichText returns a text at a version, or at the latest for "", as an array of Quill's insertions. A key without
// a value reads as an empty text.
func (c *Client) ReadRichText(ctx context.Context, at DocPath, version string) (Snapshot, error) {
	q := at.query()
	q.Set("version", version)
	return get[Snapshot](ctx, c, "doc/delta", q)
}

// EditRichText is EditDoc for the JSON of a Quill delta. Its lengths count UTF-16 code units, regardless of o.Unit.
func (c *Client) EditRichText(ctx context.Context, at DocPath, delta io.Reader, o EditOptions) (Applied, error) {
	q := at.query()
	q.Set("base", o.Base)
	q.Set("origin", o.Origin)
	q.Set("new-group", strconv.FormatBool(o.NewGroup))
	q.Set("formats", o.Formats)
	return postBody[Applied](ctx, c, "doc/delta", q, delta, "application/json")
}

// RichTextChanges is DocChanges for one text. The Ops of each change are a Quill delta, which is empty if only other
// values have changed.
func (c *Client) RichTextChanges(ctx context.Context, at DocPath, after string) iter.Seq2[Change, error] {
	q := at.query()
	q.Set("after", after)
	return items[Change](ctx, c, "doc/deltas", q)
}

// docReadDelta is docRead for rich text. The Snapshot's value is a Quill delta, which an editor can load.
func (s *server) docReadDelta(ctx context.Context, r *request, d *doccache.Doc) (any, error) {
	path := r.place()
	version := r.version("version")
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
	text, err := quill.TextAt(state.Root, path)
	if err != nil {
		return nil, err
	}
	if text == nil && locked > 0 {
		return nil, s.lockedError(ctx, d.Replica, locked)
	}
	data, err := json.Marshal(quill.Content(text))
	return Snapshot{Value: data, Version: state.Version, Locked: locked}, err
}

func docEditDelta(ctx context.Context, r *request, d *doccache.Doc) (any, error) {
	path := r.place()
	e, err := readEdit(r)
	if err != nil {
		return nil, err
	}
	formats, err := parseFormats(r.query.Get("formats"))
	if err != nil {
		return nil, err
	}
	var delta quill.Delta
	if err := delta.UnmarshalJSON(e.body); err != nil {
		return nil, fmt.Errorf("read delta: %w", err)
	}
	latest, err := d.At(ctx, "")
	if err != nil {
		return nil, err
	}

	// The delta's positions refer to the base version, so it is applied in Func, which receives that version.
	var applied Applied
	e.Func = func(base *docvalue.Node) (*docvalue.Node, error) {
		draft, changed, err := quill.Editor{Formats: formats}.ApplyAt(base, path, delta, d.Tag())
		if err != nil {
			return nil, err
		}
		applied.Changed = changed
		return docvalue.WithKeys(base, draft, latest.Root)
	}
	err = e.run(ctx, d, &applied)
	return applied, err
}

func parseFormats(list string) (marks.Formats, error) {
	formats := make(marks.Formats)
	for entry := range strings.FieldsFuncSeq(list, func(c rune) bool { return c == ',' }) {
		name, scope, _ := strings.Cut(entry, "=")
		formats[name] = marks.Scope(scope)
	}
	if err := formats.Check(); err != nil {
		return nil, fmt.Errorf("read formats: %w: %w", docvalue.ErrValue, err)
	}
	return formats, nil
}

func docDeltas(ctx context.Context, r *request, d *doccache.Doc) (any, error) {
	path := r.place()
	return nil, streamChanges(ctx, r, d, func(before *docvalue.Node, c doctree.Change) (any, error) {
		old, _ := quill.TextAt(before, path) // another type counts as empty
		text, err := quill.TextAt(c.To.Root, path)
		return quill.Diff(old, text), err
	})
}

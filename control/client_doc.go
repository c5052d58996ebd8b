package control

import (
	"context"
	"encoding/json"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Docs yields the node's documents.
func (c *Client) Docs(ctx context.Context) iter.Seq2[Doc, error] {
	return items[Doc](ctx, c, "doc/ls", nil)
}

// MatchDocs yields the documents whose name contains text, ignoring case, or whose ID begins with it.
func (c *Client) MatchDocs(ctx context.Context, text string) iter.Seq2[Doc, error] {
	return items[Doc](ctx, c, "doc/ls", url.Values{"match": {text}})
}

// CreateDoc creates a document of version 1: see CreatePrivateDoc. The name may be empty.
func (c *Client) CreateDoc(ctx context.Context, name string) (Doc, error) {
	return post[Doc](ctx, c, "doc/create", url.Values{"name": {name}})
}

// ForkDoc creates a document from the content of doc, or from its version at heads.
func (c *Client) ForkDoc(ctx context.Context, doc, name string, heads ...string) (Doc, error) {
	return post[Doc](ctx, c, "doc/fork", url.Values{"doc": {doc}, "name": {name}, "head": heads})
}

// OpenDoc joins a document by ticket or ID. With a ticket, name is the optional local name. OpenDoc waits for the
// document's first commit; a timeout of 0 means no limit.
func (c *Client) OpenDoc(ctx context.Context, ref, name string, timeout time.Duration) (Doc, error) {
	q := url.Values{"doc": {ref}, "name": {name}}
	if timeout > 0 {
		q.Set("timeout", timeout.String())
	}
	return post[Doc](ctx, c, "doc/open", q)
}

// ForgetDoc removes a document from the node, given by its name or ID.
func (c *Client) ForgetDoc(ctx context.Context, doc string) error {
	return c.call(ctx, http.MethodPost, "doc/forget", url.Values{"doc": {doc}}, nil, nil)
}

// CompactDoc discards a document's history before its horizon. If the node's role allows, it also accepts or
// proposes the next horizon.
func (c *Client) CompactDoc(ctx context.Context, doc string) (Compaction, error) {
	return post[Compaction](ctx, c, "doc/compact", url.Values{"doc": {doc}})
}

// CompactDocNow is CompactDoc without the 30 days that a private document keeps its history.
func (c *Client) CompactDocNow(ctx context.Context, doc string) (Compaction, error) {
	return post[Compaction](ctx, c, "doc/compact", url.Values{"doc": {doc}, "now": {"true"}})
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

// ExportDoc returns a document with all its history as CARv1.
func (c *Client) ExportDoc(ctx context.Context, doc string) (*Data, error) {
	return c.data(ctx, "doc/export", url.Values{"doc": {doc}})
}

// ImportDoc imports an archive from ExportDoc. The name may be empty. If the document exists, the missing commits
// are merged into it.
func (c *Client) ImportDoc(ctx context.Context, archive io.Reader, name string) (Doc, error) {
	var d Doc
	err := c.upload(ctx, "doc/import", url.Values{"name": {name}}, readerBody(archive), "application/vnd.ipld.car", nil, &d)
	return d, err
}

// queryBytesMax is how long a query may be. Longer ones go in the body, which daemons of earlier releases
// do not read.
const queryBytesMax = 8 << 10

// SetDoc sets a JSON value atomically, and records only the differences. Arrays hold only scalars.
func (c *Client) SetDoc(ctx context.Context, at DocPath, value string) (Edited, error) {
	q := at.query()
	q.Set("value", value)
	if form := q.Encode(); len(form) > queryBytesMax {
		var e Edited
		if err := c.require(ctx, featureLongValues); err != nil {
			return e, err
		}
		err := c.upload(ctx, "doc/set", nil, readerBody(strings.NewReader(form)), typeForm, nil, &e)
		return e, err
	}
	return post[Edited](ctx, c, "doc/set", q)
}

// RebuildDoc recomputes a document from its commits on disk.
func (c *Client) RebuildDoc(ctx context.Context, doc string) (Doc, error) {
	return post[Doc](ctx, c, "doc/rebuild", url.Values{"doc": {doc}})
}

// RemoveDoc removes a value.
func (c *Client) RemoveDoc(ctx context.Context, at DocPath) (Edited, error) {
	return post[Edited](ctx, c, "doc/rm", at.query())
}

// PutText replaces a text with the content of a reader, committing only the differences.
func (c *Client) PutText(ctx context.Context, at DocPath, text io.Reader) (Edited, error) {
	var e Edited
	err := c.upload(ctx, "doc/text", at.query(), readerBody(text), "text/plain; charset=utf-8", nil, &e)
	return e, err
}

// WatchDoc yields a document's changes until ctx ends.
func (c *Client) WatchDoc(ctx context.Context, doc string) iter.Seq2[Delta, error] {
	return items[Delta](ctx, c, "doc/watch", url.Values{"doc": {doc}})
}

// DocLog yields the commits of a document.
func (c *Client) DocLog(ctx context.Context, doc string) iter.Seq2[Entry, error] {
	return items[Entry](ctx, c, "doc/log", url.Values{"doc": {doc}})
}

// DocMembers yields the authors that have a role in a document.
func (c *Client) DocMembers(ctx context.Context, doc string) iter.Seq2[Member, error] {
	return items[Member](ctx, c, "doc/members", url.Values{"doc": {doc}})
}

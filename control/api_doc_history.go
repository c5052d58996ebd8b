package control

import (
	"context"
	"errors"
	"io"
	"iter"
	"net/url"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

// Entry is a commit of a document.
type Entry struct {
	ID      string    `json:"id"`
	Gen     uint64    `json:"gen"`
	Author  string    `json:"author"`
	Time    time.Time `json:"time"` // by the author's clock
	Parents []string  `json:"parents"`
	Size    int       `json:"size"` // bytes of operations
	// Kind is set in a private document: "edit", "members", "keys", "horizon" or "merge".
	Kind string `json:"kind,omitempty"`
}

// Compaction is the result of discarding a document's history.
type Compaction struct {
	Horizon   string   `json:"horizon"`   // the oldest commit kept; "" with the full history
	Forgotten int      `json:"forgotten"` // commits discarded by this call
	Pending   string   `json:"pending"`   // the next horizon; "" if there is none
	Awaited   []string `json:"awaited"`   // authors who have yet to accept Pending, by a commit or a compaction
	// Private means that the document has version 2, whose writers accept a horizon when they sync.
	Private bool `json:"private,omitempty"`
	// Due is when a private document's history before the horizon in effect may be discarded.
	Due time.Time `json:"due,omitzero"`
	// Reason says why no commit was discarded.
	Reason string `json:"reason,omitempty"`
}

// DocLog yields the commits of a document.
func (c *Client) DocLog(ctx context.Context, doc string) iter.Seq2[Entry, error] {
	return items[Entry](ctx, c, "doc/log", url.Values{"doc": {doc}})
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

// RebuildDoc recomputes a document from its commits on disk.
func (c *Client) RebuildDoc(ctx context.Context, doc string) (Doc, error) {
	return post[Doc](ctx, c, "doc/rebuild", url.Values{"doc": {doc}})
}

// ExportDoc returns a document with all its history and attachments as a CAR. A whole CAR that lacks some ends with
// node.ErrAttachmentsMissing instead of io.EOF.
func (c *Client) ExportDoc(ctx context.Context, doc string) (*Data, error) {
	return c.data(ctx, "doc/export", url.Values{"doc": {doc}})
}

// ImportDoc imports an archive from ExportDoc. The name may be empty. If the document exists, the missing commits
// are merged into it.
func (c *Client) ImportDoc(ctx context.Context, archive io.Reader, name string) (Doc, error) {
	return postBody[Doc](ctx, c, "doc/import", url.Values{"name": {name}}, archive, "application/vnd.ipld.car")
}

func (s *server) docLog(ctx context.Context, r *request, d *replica.Doc) (any, error) {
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
			e.Size = len(c.Envelope.Sealed)
			e.Kind = kindOf(c)
		}
		for _, x := range c.Parents {
			e.Parents = append(e.Parents, x.ID.String())
		}
		if err := r.out.item(e); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// kindOf returns the kind of a commit of a private document.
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

// docRebuild computes a document again from its commits.
func (s *server) docRebuild(ctx context.Context, r *request) (any, error) {
	d, err := s.openDoc(ctx, r)
	if d == nil || (err != nil && !errors.Is(err, replica.ErrDamaged)) {
		return nil, err
	}
	if err := d.Rebuild(ctx); err != nil {
		return nil, err
	}
	return docOf(ctx, d)
}

// docCompact discards a document's history before its horizon.
func (s *server) docCompact(ctx context.Context, _ *request, d *replica.Doc, now bool) (any, error) {
	compact := d.Compact
	if now {
		compact = d.CompactNow
	}
	c, err := compact(ctx)
	return Compaction{Horizon: commitName(c.Horizon), Forgotten: c.Forgotten, Pending: commitName(c.Pending),
		Awaited: stringsOf(c.Awaited), Private: d.Private(), Due: c.Due, Reason: c.Reason}, err
}

// docExport answers with a document, all its history and its attachments as a CAR.
func (s *server) docExport(ctx context.Context, r *request, w *dataWriter) error {
	d, err := s.openDoc(ctx, r)
	if err != nil {
		return err
	}
	return s.node.ExportDoc(ctx, d.ID(), w)
}

// docImport stores an archive from docExport.
func (s *server) docImport(ctx context.Context, r *request, _ *replica.Replica) (any, error) {
	d, err := s.node.ImportDoc(ctx, r.http.Body, r.text("name"))
	if err != nil {
		return nil, err
	}
	return docOf(ctx, d)
}

// commitName is "" for the zero ID.
func commitName(id commit.ID) string {
	if id == (commit.ID{}) {
		return ""
	}
	return id.String()
}

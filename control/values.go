package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/doc/mirror"
	"github.com/p2pnode/p2pnode/internal/doc/mirrorcache"
)

// The routes for apps see a document as package crdt/app does. They are routes of their own, because an older daemon
// would ignore a parameter such as base, and erase edits.

const (
	// opsBytesMax bounds the JSON of one edit: twice the edits that a transaction holds, for escapes.
	opsBytesMax = 2 * crdt.TransactionSizeMax
	// originSizeMax bounds an origin in bytes. Every version in memory has one.
	originSizeMax = 256
)

// routeValues adds the routes for apps.
func (s *server) routeValues(mux *http.ServeMux) {
	mux.HandleFunc("GET /api/v1/doc/read", s.events(s.mirrored(s.docRead)))
	mux.HandleFunc("GET /api/v1/doc/changes", s.events(endless(s.mirrored(docChanges))))
	mux.HandleFunc("POST /api/v1/doc/undo", s.events(s.mirrored(revert((*mirror.Undoer).Undo))))
	mux.HandleFunc("POST /api/v1/doc/redo", s.events(s.mirrored(revert((*mirror.Undoer).Redo))))
	mux.HandleFunc("GET /api/v1/doc/cursor", s.events(s.mirrored(docCursor)))
	mux.HandleFunc("GET /api/v1/doc/locate", s.events(s.mirrored(docLocate)))
	mux.HandleFunc("POST /api/v1/doc/wait", s.events(s.mirrored(docWait)))
	mux.HandleFunc("POST /api/v1/doc/edit", s.upload(s.mirroredUpload(docEdit)))
	mux.HandleFunc("POST /api/v1/doc/upload", s.upload(s.mirroredUpload(s.docUpload)))
	mux.HandleFunc("GET /api/v1/doc/download", s.data(s.docDownload))
	mux.HandleFunc("POST /api/v1/doc/presence", s.events(s.docSetPresence))
	mux.HandleFunc("GET /api/v1/doc/presences", s.events(endless(s.docPresences)))
	mux.HandleFunc("GET /api/v1/doc/online", s.events(s.docOnline))
	mux.HandleFunc("POST /api/v1/doc/online", s.events(s.docSetOnline))
}

// A mirroredRoute works on the mirror of the request's document. It reads its parameters and checks p.err itself.
type mirroredRoute func(ctx context.Context, p *params, d *mirrorcache.Doc, out *stream) (any, error)

func (s *server) mirrored(f mirroredRoute) func(context.Context, *params, *stream) (any, error) {
	return func(ctx context.Context, p *params, out *stream) (any, error) {
		doc, err := s.doc(ctx, p)
		if err != nil {
			return nil, err
		}
		docs, err := s.node.Docs()
		if err != nil {
			return nil, err
		}
		d, release, err := s.mirrors.Open(ctx, doc, docs.Author())
		if err != nil {
			return nil, withReason(err)
		}
		defer release()
		v, err := f(ctx, p, d, out)
		return v, withReason(err)
	}
}

// mirroredUpload is mirrored for a route with a body.
func (s *server) mirroredUpload(f func(context.Context, *params, *mirrorcache.Doc, *http.Request) (any, error)) func(context.Context, *params, *http.Request, *stream) (any, error) {
	return func(ctx context.Context, p *params, r *http.Request, out *stream) (any, error) {
		return s.mirrored(func(ctx context.Context, p *params, d *mirrorcache.Doc, _ *stream) (any, error) {
			return f(ctx, p, d, r)
		})(ctx, p, out)
	}
}

// version reads a version, which is "" for the latest.
func (p *params) version(name string) string {
	if _, err := mirror.Heads(p.text(name)); err != nil {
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

// reasonTooLarge is the reason that has an HTTP status of its own.
const reasonTooLarge = "too-large"

// withReason classifies the errors that an app branches on.
func withReason(err error) error {
	for _, r := range []struct {
		reason string
		class
	}{
		{"version", class{CodeStale, "nothing was changed; a version from another device works once it has arrived", false, is(mirror.ErrVersion, crdt.ErrMissing, crdt.ErrBeforeHorizon)}},
		{reasonTooLarge, class{CodeUsage, "nothing was changed: split the edit, or use an attachment", false, is(crdt.ErrFull)}},
		{"position", class{CodeUsage, "a position refers to the base version after the preceding operations, and counts in the given unit", false, is(crdt.ErrPosition)}},
		{"cycle", class{CodeUsage, "", false, is(docvalue.ErrCycle)}},
		{"value", class{CodeUsage, "", false, is(docvalue.ErrValue)}},
		{"path", class{CodeNotFound, "", false, is(docvalue.ErrNotFound)}},
		{"no-undo", class{CodeNotFound, "", false, is(mirror.ErrNoUndo)}},
		{"busy", class{CodeGeneral, "end the streams of documents that are no longer shown", true, is(mirrorcache.ErrBusy)}},
	} {
		if r.is(err) {
			return &Error{Code: r.code, Message: messageOf(err), Hint: r.hint, Retryable: r.retryable, Reason: r.reason, cause: err}
		}
	}
	return err
}

package control

import (
	"context"
	"fmt"
	"iter"
	"net/http"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/doccache"
)

// A request is one call of a route.
type request struct {
	*params
	http *http.Request
	out  *stream
}

func newRequest(w http.ResponseWriter, r *http.Request) *request {
	return &request{params: &params{query: r.URL.Query()}, http: r, out: &stream{w: w}}
}

// A handler returns the result of a route, which is dropped if there is an error. It may send events before.
type handler func(context.Context, *request) (any, error)

// A handlerOf is a handler that also takes a parsed parameter, or the object that it works on.
type handlerOf[T any] func(context.Context, *request, T) (any, error)

// checked runs f unless a parameter that all routes take, such as timeout, is invalid.
func checked(f handler) handler {
	return func(ctx context.Context, r *request) (any, error) {
		if r.err != nil {
			return nil, r.err
		}
		return f(ctx, r)
	}
}

// with passes f the value that read returns, unless a parameter is invalid.
func with[T any](read func(*params) T, f handlerOf[T]) handler {
	return func(ctx context.Context, r *request) (any, error) {
		v := read(r.params)
		if r.err != nil {
			return nil, r.err
		}
		return f(ctx, r, v)
	}
}

// flag returns the reader of a boolean parameter.
func flag(name string) func(*params) bool {
	return func(p *params) bool { return p.flag(name) }
}

// onReplica passes f the node's documents. It checks no parameter.
func (s *server) onReplica(f handlerOf[*replica.Replica]) handler {
	return func(ctx context.Context, r *request) (any, error) {
		docs, err := s.node.Docs()
		if err != nil {
			return nil, err
		}
		return f(ctx, r, docs)
	}
}

// openDoc opens the document that a request names, unless a parameter that has been read is invalid.
func (s *server) openDoc(ctx context.Context, r *request) (*replica.Doc, error) {
	if r.err != nil {
		return nil, r.err
	}
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}
	if s.options.Status.App {
		return openKnown(ctx, docs, r.text("doc"))
	}
	return docs.Open(ctx, r.text("doc"))
}

// onDoc passes f the request's document.
func (s *server) onDoc(f handlerOf[*replica.Doc]) handler {
	return func(ctx context.Context, r *request) (any, error) {
		d, err := s.openDoc(ctx, r)
		if err != nil {
			return nil, err
		}
		return f(ctx, r, d)
	}
}

// onDocWith combines with and onDoc. An invalid parameter is reported before an unknown document.
func onDocWith[T any](s *server, read func(*params) T, f func(context.Context, *request, *replica.Doc, T) (any, error)) handler {
	return func(ctx context.Context, r *request) (any, error) {
		v := read(r.params)
		d, err := s.openDoc(ctx, r)
		if err != nil {
			return nil, err
		}
		return f(ctx, r, d, v)
	}
}

// onCachedDoc passes f the request's document as a doccache.Doc, and adds a reason to f's error. f reads and checks its
// own parameters.
func (s *server) onCachedDoc(f handlerOf[*doccache.Doc]) handler {
	return s.onDoc(func(ctx context.Context, r *request, doc *replica.Doc) (any, error) {
		docs, err := s.node.Docs()
		if err != nil {
			return nil, err
		}
		d, release, err := s.docCache.Open(ctx, doc, docs.Author())
		if err != nil {
			return nil, withReason(err)
		}
		defer release()
		v, err := f(ctx, r, d)
		return v, withReason(err)
	})
}

// listed sends the list that f returns as items, unless f fails.
func listed[T any](f func(context.Context, *request) ([]T, error)) handler {
	return func(ctx context.Context, r *request) (any, error) {
		list, err := f(ctx, r)
		if err != nil {
			return nil, err
		}
		return nil, sendAll(r.out, list)
	}
}

// sendAll sends the elements of a list as items.
func sendAll[T any](out *stream, list []T) error {
	for _, v := range list {
		if err := out.item(v); err != nil {
			return err
		}
	}
	return nil
}

// sendEach sends an item for each element of seq, up to the first error.
func sendEach[T, I any](out *stream, seq iter.Seq2[T, error], item func(T) I) error {
	for v, err := range seq {
		if err == nil {
			err = out.item(item(v))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// convert applies f to each element. The result is never nil, so its JSON is an array.
func convert[T, U any](list []T, f func(T) U) []U {
	converted := make([]U, len(list))
	for i, v := range list {
		converted[i] = f(v)
	}
	return converted
}

func stringsOf[T fmt.Stringer](list []T) []string { return convert(list, T.String) }

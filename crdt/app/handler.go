package app

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"net/http"
	"os"
	"strings"

	"github.com/p2pnode/p2pnode/internal/doc/bridge"
	"github.com/p2pnode/p2pnode/internal/doc/doccache"
	"github.com/p2pnode/p2pnode/internal/net/localweb"
)

// HandlerOptions say what the pages of a [Handler] may use. The zero value offers nothing.
type HandlerOptions[T any] struct {
	// Token admits a page. Default: a random one, so open pages cannot reconnect after a restart: see [StoredToken].
	Token string
	// Files are the page's own, and need no token. They may load nothing from other servers, and no inline script or
	// style. Default: the Handler serves only the paths below /p2pnode/.
	Files fs.FS

	// Open opens the document that a page names, or refuses it. The page can then read all of it. The Handler closes the
	// Doc, so return a new one, as from [Load] or [LoadIn].
	Open func(ctx context.Context, name string) (*Doc[T], error)
	// Texts lists the texts that a page may type in, as keys joined by "/". "*" stands for any one key or item ID, as in
	// "Cards/*/Body".
	Texts []string
	// Edits are the other edits that a page may make, by name. Each applies to the version that the page shows, and is
	// undone as a whole.
	Edits map[string]PageEdit[T]
	// Attach puts a page's upload into the document. args is the page's JSON. Default: uploads are refused.
	Attach func(doc *T, file Blob, args json.RawMessage) error
	// AttachmentSizeMax bounds an upload, in bytes. Default: 1 GiB.
	AttachmentSizeMax int64

	// Calls are the functions that a page may call, by name.
	Calls map[string]Call
	// Feeds are the changing values that a page may watch, by name, such as a [View].
	Feeds map[string]Feed

	// Explain returns the message that a page gets for any error of the above. Default: the error's own, which is written
	// for programmers and may name a command.
	Explain func(error) string
}

// Handler connects the pages in this machine's browser to an app. It serves their client at /p2pnode/client.js, and one
// WebSocket for each tab. It answers only at localhost or a loopback address, and only pages of its own origin that have
// the token. It is safe for concurrent use.
type Handler struct {
	token  string
	bridge *bridge.Server
	files  http.Handler
}

// NewHandler returns a Handler, which must be closed.
func NewHandler[T any](o HandlerOptions[T]) *Handler {
	b := bridge.Options{Token: cmp.Or(o.Token, rand.Text()), Calls: make(map[string]bridge.Call), Feeds: make(map[string]bridge.Feed)}
	b.Explain = o.Explain
	for name, call := range o.Calls {
		b.Calls[name] = bridge.Call(call)
	}
	for name, feed := range o.Feeds {
		b.Feeds[name] = bridge.Feed(feed)
	}
	if o.Open != nil {
		b.Open = pageDocs[T]{o, new(doccache.Cache)}.open
	}

	h := &Handler{token: b.Token, bridge: bridge.New(b), files: http.NotFoundHandler()}
	if o.Files != nil {
		h.files = http.FileServerFS(o.Files)
	}
	return h
}

// Token returns the secret that admits a page. The client takes it from the page's address, as in "/?token=TOKEN".
func (h *Handler) Token() string { return h.token }

// StoredToken returns the token in a file. It creates a missing file with a random one, for its owner only.
func StoredToken(file string) (string, error) {
	data, err := os.ReadFile(file)
	token := strings.TrimSpace(string(data))
	if errors.Is(err, fs.ErrNotExist) || (err == nil && token == "") {
		token = rand.Text()
		err = os.WriteFile(file, []byte(token), 0o600)
	}
	if err != nil {
		return "", fmt.Errorf("keep the pages' token: %w", err)
	}
	return token, nil
}

// ServeHTTP serves the client, its connections, and the page's files.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.HasPrefix(r.URL.Path, bridge.Prefix) || !localweb.IsLocalHost(r.Host) {
		h.bridge.ServeHTTP(w, r) // which refuses the other host
		return
	}
	w.Header().Set("Content-Security-Policy", "default-src 'self'; frame-ancestors 'none'")
	w.Header().Set("Referrer-Policy", "no-referrer")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	h.files.ServeHTTP(w, r)
}

// Close disconnects all pages, and waits for their calls. Closing an http.Server does not end its WebSockets.
func (h *Handler) Close() { h.bridge.Close() }

// Call answers a page's call. Its arguments and its result travel as JSON. Calls run concurrently, and ctx ends with the
// page's connection.
type Call func(ctx context.Context, args json.RawMessage) (any, error)

// CallOf returns the Call of a function with typed arguments.
func CallOf[A, R any](f func(context.Context, A) (R, error)) Call {
	return func(ctx context.Context, data json.RawMessage) (any, error) {
		args, err := argsOf[A](data)
		if err != nil {
			return nil, err
		}
		return f(ctx, args)
	}
}

// Feed sends each state of a value to a page, as JSON, until ctx ends. send waits for a slow page.
type Feed func(ctx context.Context, args json.RawMessage, send func(any)) error

// FeedOf returns the Feed of a sequence, such as [View.Watch], whose [Range] the page then chooses.
func FeedOf[A, V any](f func(context.Context, A) iter.Seq2[V, error]) Feed {
	return func(ctx context.Context, data json.RawMessage, send func(any)) error {
		args, err := argsOf[A](data)
		if err != nil {
			return err
		}
		for v, err := range f(ctx, args) {
			if err != nil {
				return err
			}
			send(v)
		}
		return nil
	}
}

// PageEdit is an edit that a page asks for. It follows the rules for the function of [Doc.Edit].
type PageEdit[T any] func(doc *T, args json.RawMessage) error

// EditOf returns the PageEdit of a function with typed arguments.
func EditOf[T, A any](f func(*T, A) error) PageEdit[T] {
	return func(doc *T, data json.RawMessage) error {
		args, err := argsOf[A](data)
		if err != nil {
			return err
		}
		return f(doc, args)
	}
}

func argsOf[A any](data json.RawMessage) (args A, _ error) {
	if len(data) == 0 {
		return args, nil
	}
	if err := json.Unmarshal(data, &args); err != nil {
		return args, fmt.Errorf("read arguments: %w", err)
	}
	return args, nil
}

package app

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/doc/bridge"
	"github.com/p2pnode/p2pnode/internal/doc/doccache"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// attachmentSizeMax is the default of HandlerOptions.AttachmentSizeMax.
const attachmentSizeMax = 1 << 30

// pageDocs opens the documents of a Handler.
type pageDocs[T any] struct {
	options HandlerOptions[T]
	cache   *doccache.Cache
}

// open puts the app's Doc on the cache's versions. All tabs share those, and they outlast a connection, as do the undo
// histories.
func (p pageDocs[T]) open(ctx context.Context, name string) (*bridge.Doc, error) {
	opened, err := p.options.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	opened.Close()
	cached, release, err := p.cache.Open(ctx, opened.doc, opened.app.docs.Author())
	if err != nil {
		return nil, err
	}

	d := pageDoc[T]{&Doc[T]{app: opened.app, doc: opened.doc, trees: cached.Doc, codec: opened.codec, blobs: opened.blobs}, p.options}
	files := &bridge.Files{SizeMax: cmp.Or(p.options.AttachmentSizeMax, attachmentSizeMax), Add: d.addFile, Open: d.openFile}
	return &bridge.Doc{
		Doc: cached, Release: release, Formats: declared(opened.codec.formats),
		Text: d.text, Value: d.value, Edit: d.edit, Status: d.status, Files: files,
	}, nil
}

// A pageDoc is a document under the rules of a Handler.
type pageDoc[T any] struct {
	doc     *Doc[T]
	options HandlerOptions[T]
}

func (d pageDoc[T]) text(root *docvalue.Node, path []string) ([]string, error) {
	matches := func(pattern string) bool {
		return slices.EqualFunc(strings.Split(pattern, "/"), path, func(want, key string) bool { return want == "*" || want == key })
	}
	if !slices.ContainsFunc(d.options.Texts, matches) || path[0] == namesKey {
		return nil, fmt.Errorf("bind text %s: the program does not offer it; add it to HandlerOptions.Texts", docvalue.Describe(path))
	}
	return d.doc.codec.storedPath(root, path), nil
}

func (d pageDoc[T]) value(root *docvalue.Node) any {
	return d.doc.snapshot(doctree.State{Root: root}).Value
}

func (d pageDoc[T]) edit(ctx context.Context, e doctree.Edit, name string, args json.RawMessage) (string, error) {
	f := d.options.Edits[name]
	if f == nil {
		return "", fmt.Errorf("edit %.80q: the program does not offer it; add it to HandlerOptions.Edits", name)
	}
	v, err := d.doc.edit(ctx, e, func(doc *T) error { return f(doc, args) })
	return string(v), err
}

// pageStatus is the part of a [Status] that a page gets.
type pageStatus struct {
	Online    bool `json:"online"`
	Members   int  `json:"members"`
	Delivered bool `json:"delivered"`
	Files     int  `json:"files"` // that are unsent or missing
}

func (d pageDoc[T]) status(ctx context.Context) (any, error) {
	members, err := d.doc.Members(ctx)
	if err != nil {
		return nil, err
	}
	s, err := d.doc.Status(ctx)
	return pageStatus{d.doc.app.Online(), len(members), s.Delivered, len(s.Unsent) + len(s.Missing)}, err
}

func (d pageDoc[T]) addFile(ctx context.Context, e doctree.Edit, file io.Reader, name string, args json.RawMessage) (Blob, error) {
	if d.options.Attach == nil {
		return Blob{}, errors.New("the program takes no uploads; set HandlerOptions.Attach")
	}
	blob, err := d.doc.Attach(ctx, file, name)
	if err != nil {
		return Blob{}, err
	}
	_, err = d.doc.edit(ctx, e, func(doc *T) error { return d.options.Attach(doc, blob, args) })
	return blob, err
}

func (d pageDoc[T]) openFile(ctx context.Context, root cid.Cid) (io.ReadSeekCloser, error) {
	return d.doc.OpenAttachment(ctx, Blob{Root: root})
}

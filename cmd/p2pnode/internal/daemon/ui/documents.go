package ui

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/bridge"
	"github.com/p2pnode/p2pnode/internal/doc/doccache"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/node"
)

const (
	// fieldsMax bounds the texts, and the other values, of an outline.
	fieldsMax = 200
	// previewSizeMax bounds a value in an outline, in bytes.
	previewSizeMax = 300
)

// documents serves the editor.
type documents struct {
	node     *node.Node
	docCache *doccache.Cache
}

func (d documents) open(ctx context.Context, id string) (*replica.Replica, *replica.Doc, error) {
	docs, err := d.node.Docs()
	if err != nil {
		return nil, nil, err
	}
	doc, err := docs.Open(ctx, id)
	return docs, doc, err
}

// outline lists a document's texts apart from its other values, because JSON does not distinguish a text from a string.
type outline struct {
	Author string     `json:"author"` // of this node
	Texts  [][]string `json:"texts"`
	Values []value    `json:"values"`
	Locked int        `json:"locked"` // commits that wait for a key
}

type value struct {
	Path    []string `json:"path"`
	Preview string   `json:"preview"` // JSON, possibly cut off
}

func (d documents) outline(ctx context.Context, in struct{ Doc string }) (outline, error) {
	docs, doc, err := d.open(ctx, in.Doc)
	if err != nil {
		return outline{}, err
	}
	view, err := doc.View(ctx)
	if err != nil {
		return outline{}, err
	}
	o := outline{Author: docs.Author().String(), Texts: [][]string{}, Values: []value{}}
	if o.Locked, err = doc.Locked(ctx); err != nil {
		return outline{}, err
	}
	err = o.add(ctx, doc, nil, view)
	return o, err
}

// add lists v, the value at path, or the values below it if it is a map. A string is a text unless a register holds it.
func (o *outline) add(ctx context.Context, doc *replica.Doc, path []string, v any) error {
	switch v := v.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if err := o.add(ctx, doc, append(slices.Clip(path), key), v[key]); err != nil {
				return err
			}
		}
		return nil
	case string:
		if _, register, err := doc.Field(ctx, path...); err != nil || !register {
			if len(o.Texts) < fieldsMax {
				o.Texts = append(o.Texts, path)
			}
			return err
		}
	}
	if len(o.Values) < fieldsMax {
		o.Values = append(o.Values, value{path, preview(v)})
	}
	return nil
}

func preview(v any) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if e.Encode(v) != nil { // NaN and infinities
		fmt.Fprint(&b, v)
	}
	text := strings.TrimSpace(b.String())
	if len(text) > previewSizeMax {
		return strings.ToValidUTF8(text[:previewSizeMax], "") + "…"
	}
	return text
}

// openForEditor opens a document for the page's editor, which may type in any text.
func (d documents) openForEditor(ctx context.Context, id string) (*bridge.Doc, error) {
	docs, doc, err := d.open(ctx, id)
	if err != nil {
		return nil, err
	}
	cached, release, err := d.docCache.Open(ctx, doc, docs.Author())
	if err != nil {
		return nil, err
	}
	text := func(root *docvalue.Node, keys []string) ([]string, error) {
		if len(keys) == 0 {
			return nil, errors.New("edit text: it has no key")
		}
		return valuePath(root, keys), nil
	}
	return &bridge.Doc{Doc: cached, Release: release, Text: text}, nil
}

// valuePath returns a path of the outline without the keys that make up a collection: "$list", an ID and "value" become
// the ID.
func valuePath(n *docvalue.Node, keys []string) (path []string) {
	for len(keys) > 0 {
		key, used := keys[0], 1
		if len(keys) >= 3 && n.Type() != docvalue.Object && key == "$"+string(n.Type()) {
			key, used = keys[1], 3
		}
		path, n, keys = append(path, key), n.Get(key), keys[used:]
	}
	return path
}

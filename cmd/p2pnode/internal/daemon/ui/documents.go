package ui

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/doccache"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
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

// typing is the state of an editor. Version has every edit that led to Base, and Text is Base with the edits since.
// An editor that does not know whether its last request was stored sends no version, which means the latest.
type typing struct {
	Doc        string
	Path       []string
	Version    string
	Base, Text string
}

type synced struct {
	Splices []splice `json:"splices"` // from the editor's text to the document's
	Version string   `json:"version"`
}

// sync stores an editor's new edits, and returns those that it lacks.
func (d documents) sync(ctx context.Context, in typing) (synced, error) {
	if len(in.Path) == 0 {
		return synced{}, refusal("the text has no key", "")
	}
	docs, doc, err := d.open(ctx, in.Doc)
	if err != nil {
		return synced{}, err
	}
	cached, release, err := d.docCache.Open(ctx, doc, docs.Author())
	if err != nil {
		return synced{}, err
	}
	defer release()

	// Apply the typing to the editor's version. If that is unknown here or was compacted away, apply it to the latest
	// one, with whose text apply merges it.
	if in.Base != in.Text {
		_, err = cached.Edit(ctx, doctree.Edit{Base: in.Version, Func: in.apply})
	}
	if errors.Is(err, doctree.ErrVersion) || errors.Is(err, crdt.ErrBeforeHorizon) {
		_, err = cached.Edit(ctx, doctree.Edit{Func: in.apply})
	}
	if err == nil {
		err = doc.Flush(ctx) // the page may have seen heads that m gets only once they are on disk
	}
	if err != nil {
		return synced{}, err
	}

	now, err := cached.At(ctx, "")
	text, _ := now.Root.Find(valuePath(now.Root, in.Path)...)
	return synced{browserSplices(in.Text, asTyped(text.String())), now.Version}, err
}

// apply returns a root with the typing. The root's text is Base, unless the editor has not yet shown an edit of a peer.
func (in typing) apply(root *docvalue.Node) (*docvalue.Node, error) {
	path := valuePath(root, in.Path)
	old, _ := root.Find(path...)
	if old != nil && old.Type() != docvalue.Text {
		return nil, refusal(control.Pointer(in.Path)+" holds a value that is not a text", "copy what you typed into a text with another key")
	}
	a := first
	if in.Version == "" {
		a = repeated
	}
	text := old.WithText(mergeTyped(in.Base, in.Text, old.String(), a))
	return docvalue.Patch(root, []docvalue.Op{{Action: docvalue.Set, Path: path, Value: text}}, 0)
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

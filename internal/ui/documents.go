package ui

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/docedit"
	"github.com/p2pnode/p2pnode/node"
)

const (
	// fieldsMax bounds the texts, and the other values, of an outline.
	fieldsMax = 200
	// previewSizeMax bounds a value in an outline, in bytes.
	previewSizeMax = 300
)

// documents serves the editor.
type documents struct{ node *node.Node }

func (d documents) open(ctx context.Context, id string) (*replica.Replica, *replica.Doc, error) {
	docs, err := d.node.Docs()
	if err != nil {
		return nil, nil, err
	}
	doc, err := docs.Open(ctx, id)
	return docs, doc, err
}

// outline says which places of a document are texts, which JSON does not tell from other strings.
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

// typing is the state of an editor. The document has every edit that led to Base, and Text is Base
// with the edits since.
type typing struct {
	Doc        string
	Path       []string
	Base, Text string
}

type synced struct {
	Splices []splice `json:"splices"` // from the editor's text to the document's
}

// sync stores an editor's new edits, and returns those that it lacks.
func (d documents) sync(ctx context.Context, in typing) (synced, error) {
	if len(in.Path) == 0 {
		return synced{}, refusal("the text has no key", "")
	}
	_, doc, err := d.open(ctx, in.Doc)
	if err == nil && in.Base != in.Text {
		err = store(ctx, doc, in.Path, in.Base, in.Text)
	}
	if err != nil {
		return synced{}, err
	}
	v, _, err := doc.Get(ctx, in.Path...)
	text, _ := v.(string)
	return synced{browserSplices(in.Text, asTyped(text))}, err
}

// store applies the change from base to typed. It merges while the document is locked, and again for each
// commit of a long change, so no edit of a peer falls between reading and writing.
func store(ctx context.Context, doc *replica.Doc, path []string, base, typed string) error {
	for done := false; !done; {
		var want, reached string
		_, err := doc.Update(ctx, func(tx *crdt.Tx) error {
			parent, key, err := docedit.Parent(tx, path)
			if err != nil {
				return err
			}
			if kind, ok := parent.Kind(key); ok && kind != commit.Text {
				return refusal(control.Pointer(path)+" holds a value that is not a text", "copy what you typed into a text with another key")
			}
			want = mergeTyped(base, typed, parent.Text(key).String())
			done, err = docedit.NewText(want).Step(tx, path)
			reached = parent.Text(key).String()
			return err
		})
		if err != nil {
			return err
		}
		base, typed = reached, want
	}
	return nil
}

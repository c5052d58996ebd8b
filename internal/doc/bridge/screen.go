package bridge

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/doc/quill"
)

// A screen is what a page shows once the typing of an exchange is applied.
type screen struct {
	base  doctree.State
	draft *docvalue.Node // the root of base with the typing
	paths [][]string     // of the exchange's texts, as they are stored
	texts []*docvalue.Node
}

// An answer takes a screen to a version.
type answer struct {
	Version   string          `json:"version"`
	Changes   []quill.Delta   `json:"changes"`           // for each text
	Value     json.RawMessage `json:"value,omitempty"`   // without those texts, and only if it has changed
	NoValue   string          `json:"noValue,omitempty"` // why it has no JSON, as after a peer has stored an infinity
	People    []person        `json:"people"`
	Undo      int             `json:"undo"`
	Redo      int             `json:"redo"`
	Selection *selection      `json:"selection,omitempty"` // that an undo or redo has restored
}

func (e *editor) screenOf(ctx context.Context, q exchange) (s screen, err error) {
	if len(q.Texts) > textsMax {
		return s, fmt.Errorf("follow %d texts: the limit is %d; unbind some", len(q.Texts), textsMax)
	}
	if s.base, err = e.doc.At(ctx, q.Base); err != nil {
		return s, err
	}

	s.draft = s.base.Root
	for _, t := range q.Texts {
		path, err := e.doc.Text(s.base.Root, t.Path)
		if err != nil {
			return s, err
		}
		text := textAt(s.base.Root, path)
		if t.Shown != nil {
			if text, err = (quill.Editor{Formats: e.doc.Formats}).Apply(nil, *t.Shown); err != nil {
				return s, fmt.Errorf("read text %s: %w", docvalue.Describe(path), err)
			}
		}
		s.paths, s.texts = append(s.paths, path), append(s.texts, text)
	}
	if q.Action != "type" {
		return s, nil
	}

	if q.Base == "" || q.Text < 0 || q.Text >= len(q.Texts) || q.Texts[q.Text].Shown != nil {
		return s, errors.New("read typing: it names no text of a version; read the text first")
	}
	s.draft, _, err = quill.Editor{Formats: e.doc.Formats}.ApplyAt(s.base.Root, s.paths[q.Text], q.Delta, e.doc.Tag())
	s.texts[q.Text] = textAt(s.draft, s.paths[q.Text])
	return s, err
}

// answer describes a version, or the latest for "".
func (e *editor) answer(ctx context.Context, q exchange, s screen, version string) (*answer, error) {
	now, err := e.doc.At(ctx, version)
	if err != nil {
		return nil, err
	}
	a := &answer{Version: now.Version, Changes: make([]quill.Delta, len(s.paths))}
	a.People = e.room.people(func(ends []doctree.Cursor) *selection { return e.doc.locate(ctx, ends, now.Version, s.paths) })

	steps := e.doc.Between(s.base.Version, now.Version)
	for i, path := range s.paths {
		if steps == nil || q.Texts[i].Shown != nil {
			a.Changes[i] = quill.Diff(s.texts[i], textAt(now.Root, path))
			continue
		}
		var typed quill.Delta
		if q.Action == "type" && q.Text == i {
			typed = q.Delta
		}
		versions := make([]*docvalue.Node, len(steps))
		for k, step := range steps {
			versions[k] = textAt(step.Root, path)
		}
		a.Changes[i] = quill.CatchUp(s.texts[i], typed, versions)
	}

	// The value lacks the texts, or each key would send the whole document.
	if e.doc.Value != nil {
		rest := without(now.Root, s.paths)
		if q.WantValue || !docvalue.Equal(without(s.base.Root, s.paths), rest) {
			if a.Value, err = json.Marshal(e.doc.Value(rest)); err != nil {
				a.Value, a.NoValue = nil, fmt.Sprintf("show document: %v; change that value in the program", err)
			}
		}
	}
	return a, nil
}

// textAt returns the text at a path. A value of another type, which any writer can put there, reads as an empty text.
func textAt(root *docvalue.Node, path []string) *docvalue.Node {
	text, _ := quill.TextAt(root, path)
	return text
}

// without returns a root in which the texts at some paths are empty.
func without(root *docvalue.Node, paths [][]string) *docvalue.Node {
	for _, path := range paths {
		if textAt(root, path) == nil {
			continue
		}
		empty := docvalue.Op{Action: docvalue.Set, Path: path, Value: docvalue.New(docvalue.Text)}
		if rest, err := docvalue.Patch(root, []docvalue.Op{empty}, 0); err == nil {
			root = rest
		}
	}
	return root
}

//go:build campaign

package model

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/node"
)

const pastePrefix = "paste-"

func pasted(key, text string) app.Delta {
	return app.Delta{{Insert: text, Attributes: app.Attributes{"comment": "confidential comment on " + key}}}
}

// checkFormats checks that a pasted text still has its format.
func (w *world) checkFormats(n *node.Node, id commit.ID, key, text string, i invariant, who string) {
	a, err := app.On(n)
	must(err, "open the app")
	d, err := app.Load[map[string]app.RichText](w.ctx(), a, id.String())
	require(err, i, "%s cannot load the document", who)
	defer d.Close()
	s, err := d.Read(w.ctx())
	require(err, i, "%s cannot read the formats", who)
	if !reflect.DeepEqual(s.Value[key].Delta(), pasted(key, text)) {
		violate(i, "%s has other formats in %s", who, key)
	}
}

// paste edits the document through package app, with a formatted text that needs three commits.
// The other keys read as texts too, and must stay as they are.
func paste(m *member, _ *file) {
	ctx, cancel := m.within(patience)
	defer cancel()
	key := fmt.Sprint(pastePrefix, m.next())
	line := fmt.Sprintf("confidential %s of the %s\n", key, m.name)
	text := strings.Repeat(line, commit.SizeMax/len(line)+1)
	open := func(m *member) *app.Doc[map[string]app.RichText] {
		a, err := app.On(m.node)
		must(err, "open the app")
		d, err := app.Load[map[string]app.RichText](ctx, a, documentName)
		must(err, "load the document")
		return d
	}
	own, other := open(m), open(m.other())
	defer own.Close()
	defer other.Close()
	content := pasted(key, text)
	formatted, err := app.NewRichText(content)
	must(err, "format a text")
	v, err := own.Update(ctx, func(texts *map[string]app.RichText) error { (*texts)[key] = formatted; return nil })
	must(err, "paste a text")
	m.edits[key] = text
	m.secrets = append(m.secrets, secret{"the text of a paste", []byte(line)}, secret{"a format", []byte("confidential comment on " + key)})
	must(other.Wait(ctx, v), "wait for the paste at the %s", m.other().name)
	s, err := other.Read(ctx)
	must(err, "read the paste")
	if !reflect.DeepEqual(s.Value[key].Delta(), content) {
		violate(keptIsReadable, "the %s reads %d code points of %s, or other formats", m.other().name, s.Value[key].Len(), key)
	}
	m.other().edits[key] = text
}

package model

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// paste edits the document through package app, with a formatted text that needs three commits.
// The other keys read as texts too, and must stay as they are.
func paste(m *member, _ *file) {
	ctx, cancel := m.within(patience)
	defer cancel()
	key := fmt.Sprint("paste-", m.next())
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
	content := app.Delta{{Insert: text, Attributes: app.Attributes{"comment": "the confidential comment on " + key}}}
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

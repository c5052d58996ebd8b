package control

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/base/diff"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// Save is a value that a client has read, changed, and now writes back.
type Save struct {
	Value    json.RawMessage `json:"value"`
	Text     bool            `json:"text,omitempty"` // Value is a string, and is stored as a text
	Readings Readings        `json:"readings,omitempty"`
	// Overwrite compares the texts with the latest version, whatever the client has read.
	Overwrite bool `json:"overwrite,omitempty"`
}

// Saved is the result of a Save.
type Saved struct {
	Edited
	Heads []string `json:"heads,omitempty"` // of a version that has the value
	// Kept lists the paths of the texts that keep edits which the client has not read.
	Kept []string `json:"kept,omitempty"`
	// Readings describe the saved value. Add them to the earlier ones for the next save.
	Readings Readings `json:"readings,omitempty"`
}

// SaveDoc is SetDoc or PutText for a client that remembers what it has read: its texts merge with the edits that have
// arrived since. The error has CodeStale if the save would delete text that the client has not read.
func (c *Client) SaveDoc(ctx context.Context, at DocPath, s Save) (Saved, error) {
	body, err := json.Marshal(s)
	if err != nil {
		return Saved{}, err
	}
	return postBody[Saved](ctx, c, "doc/save", at.query(), bytes.NewReader(body), "application/json")
}

const (
	// saveBytesMax bounds the JSON of a Save: the longest text fits, were every byte escaped, and edits of that size.
	saveBytesMax = 7 * textBytesMax
	// saveRoundsMax bounds the attempts of a save. A third is needed only if more texts change while it reads the history.
	saveRoundsMax = 8
)

// errBases ends an attempt that has met texts whose bases must be read from the history, which an edit cannot do.
var errBases = errors.New("the texts keep changing; try again")

// docSave sets the value at a path, and merges its texts with the edits that the client has not read.
func (s *server) docSave(ctx context.Context, r *request) (any, error) {
	var save Save
	if err := json.NewDecoder(http.MaxBytesReader(nil, r.http.Body, saveBytesMax)).Decode(&save); err != nil {
		return nil, &Error{Code: CodeUsage, Message: fmt.Sprintf("read value: %v", err), cause: err}
	}
	value, path := save.parse(r)
	d, err := s.openDoc(ctx, r)
	if err != nil {
		return nil, err
	}
	docs, err := s.node.Docs()
	if err != nil {
		return nil, err
	}

	m := merger{Save: save, doc: d, self: docs.Author(), bases: make(map[string]textBase)}
	for range saveRoundsMax {
		saved, err := m.attempt(ctx, path, value)
		if !errors.Is(err, errBases) {
			return saved, err
		}
		if err := m.findBases(ctx); err != nil {
			return nil, err
		}
	}
	return nil, &Error{Code: CodeStale, Message: fmt.Sprintf("set %s: %v", docvalue.Describe(path), errBases), Retryable: true}
}

func (s Save) parse(r *request) (valueFunc, []string) {
	if !s.Text {
		return r.untyped(s.Value)
	}
	var text string
	if err := json.Unmarshal(s.Value, &text); err != nil {
		r.refuse("value", errors.New("a text must be a JSON string"))
	}
	return constant(docvalue.New(docvalue.Text).WithText(text)), r.place()
}

// A textBase is a text as the client knows it.
type textBase struct {
	text    string
	known   bool
	sources []TextAt // from which it was put together
}

// A merger carries out a Save.
type merger struct {
	Save
	doc   *replica.Doc
	self  commit.Author
	bases map[string]textBase // by path

	// These describe the latest attempt.
	lacking []docvalue.Revision // the texts without an entry in bases
	unread  string              // the path of a text from which it would delete what the client has not read
	texts   Readings            // without heads
	kept    []string
}

// attempt makes the edit, unless it lacks bases.
func (m *merger) attempt(ctx context.Context, path []string, value valueFunc) (saved Saved, err error) {
	heads, err := m.doc.Heads(ctx)
	if err != nil {
		return saved, err
	}
	whole := NewReading(Pointer(path), nil)
	saved.Edited, err = setTarget(ctx, m.doc, m.self, path, len(m.Value), func(target docvalue.Target, tag docvalue.Tag) (*docvalue.Node, error) {
		m.lacking, m.unread, m.texts, m.kept = nil, "", Readings{whole}, nil
		v, err := value(target, tag)
		if err != nil {
			return nil, err
		}
		if text, ok := v.Characters(); ok {
			m.texts[0] = whole.OfText(text, text)
		}
		if !m.Overwrite {
			v = target.Revise(v, m.merge)
		}
		if len(m.lacking) > 0 {
			return nil, errBases
		}
		if m.unread != "" {
			return nil, errUnread
		}
		return v, nil
	})
	if errors.Is(err, errUnread) {
		return saved, &Error{Code: CodeStale, Reason: "unread", Message: fmt.Sprintf("save %.200q: %v", m.unread, errUnread),
			Hint: "nothing was changed: read it with p2pnode doc get and repeat your change, or overwrite it with --base latest"}
	}
	if err != nil {
		return saved, err
	}

	saved.Heads, saved.Kept, saved.Readings = stringsOf(heads), m.kept, m.texts
	if saved.Commit != "" {
		saved.Heads = []string{saved.Commit}
	}
	for i := range saved.Readings {
		saved.Readings[i].Heads = saved.Heads
	}
	return saved, nil
}

var errUnread = errors.New("that would delete text that you have not read")

// merge returns the value to write in place of a text.
func (m *merger) merge(r docvalue.Revision) *docvalue.Node {
	path := Pointer(docvalue.AppPath(r.Keys))
	stored, _ := r.Stored.Characters()
	given, stays := r.Given.Characters()
	if stored == given {
		return r.Given
	}
	if reading, ok := m.Readings.of(path); ok && reading.Path == path && reading.Sum == sumOf(stored) {
		return r.Given
	}

	switch base, found := m.bases[path]; {
	case !found:
		m.lacking = append(m.lacking, r)
	case base.known && stays:
		merged := diff.Merge(base.text, stored, given)
		if merged != given {
			m.kept = append(m.kept, path)
			m.texts = append(m.texts, Reading{Path: path}.OfText(merged, given, base.sources...))
			return r.Given.WithText(merged)
		}
	case base.known && base.text == stored:
	case r.Stored.Type() == docvalue.Text && deletes(stored, given): // a string is a scalar, which a write replaces
		m.unread = path
	}
	return r.Given
}

// deletes reports whether an edit removes any character of a text.
func deletes(old, new string) bool {
	for _, c := range old {
		_, rest, found := strings.Cut(new, string(c))
		if !found {
			return true
		}
		new = rest
	}
	return false
}

// findBases adds the bases that the latest attempt has lacked.
func (m *merger) findBases(ctx context.Context) error {
	roots := make(map[string]*docvalue.Node) // by version; nil if it is not available
	for _, r := range m.lacking {
		keys := docvalue.AppPath(r.Keys)
		path := Pointer(keys)
		reading, _ := m.Readings.of(path)
		var base textBase
		for _, version := range reading.versions() {
			if _, loaded := roots[version]; !loaded {
				root, err := m.rootAt(ctx, version)
				if err != nil {
					return err
				}
				roots[version] = root
			}
			v, _ := roots[version].Find(keys...)
			base.text, base.known = v.Characters()
			base.sources = append(base.sources, TextAt{version, base.text})
		}

		switch {
		case reading.Path == path && reading.Sum != "":
			base.text, base.known = reading.copyFrom(base.sources)
		case !base.known:
			base.text, _ = r.Stored.Characters()
			var err error
			if base.known, err = m.isOwn(ctx, r.Keys); err != nil {
				return err
			}
		}
		m.bases[path] = base
	}
	return nil
}

// rootAt returns the content of a version, or nil if that can no longer be read.
func (m *merger) rootAt(ctx context.Context, version string) (*docvalue.Node, error) {
	heads, err := doctree.Heads(version)
	if err != nil || len(heads) == 0 {
		return nil, withReason(err)
	}
	past, err := m.doc.At(ctx, heads...)
	if errors.Is(err, crdt.ErrMissing) || errors.Is(err, crdt.ErrBeforeHorizon) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return docvalue.Apply(nil, past.PackedContent()), nil
}

// isOwn reports whether this device has made the last change of a value, and so has had all of it before it.
func (m *merger) isOwn(ctx context.Context, keys []string) (bool, error) {
	last, err := m.doc.Blame(ctx, keys)
	if err != nil || last.Unknown == "" {
		return last.Author == m.self, err
	}
	members, err := m.doc.Members(ctx)
	return len(members) == 1, err
}

package doc

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"strings"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

// save stores the value of doc set or doc edit. The base of its texts is the one that the flags name, or else what the
// commands have last printed or saved.
func (a *app) save(ctx context.Context, b *env.Backend, at control.DocPath, flags editFlags, s control.Save) error {
	file, err := a.readingsOf(ctx, b, at.Doc)
	if err != nil {
		return err
	}
	if flags.version() != "" {
		return a.saveAgainst(ctx, b, file, at, flags.version(), s)
	}

	s.Readings, s.Overwrite = file.load(), flags.base == latest
	saved, err := b.SaveDoc(ctx, at, s)
	if err != nil {
		return err
	}
	a.remember(ctx, file, saved.Readings...)
	for _, path := range saved.Kept {
		a.Note("%s keeps the edits that have arrived since you read it; --base latest overwrites them", env.Display(path))
	}
	if !flags.given() {
		return a.edited(saved.Edited, nil)
	}
	version := cmp.Or(saved.Commit, strings.Join(saved.Heads, "."))
	return a.applied(control.Applied{Version: version, Changed: saved.Commit != "", Replaced: saved.Replaced}, nil)
}

// saveAgainst stores the differences between a value and a version.
func (a *app) saveAgainst(ctx context.Context, b *env.Backend, file readingsFile, at control.DocPath, base versionFlag, s control.Save) error {
	action, value := "assign", any(s.Value)
	if s.Text {
		action, value = "set", map[string]any{"$text": s.Value}
	}
	applied, err := editValue(ctx, b, at, base, action, value)
	if err != nil {
		return err
	}

	stored, err := b.ReadDoc(ctx, at, control.ReadOptions{Version: applied.Version})
	if err != nil { // a member has removed the value since the base
		return a.applied(applied, nil)
	}

	// A scalar that equals the base's is no difference, but is written all the same.
	if !applied.Changed && !s.Text && isScalar(s.Value) && isScalar(stored.Value) {
		edited, err := b.SetDoc(ctx, at, string(s.Value))
		if err != nil {
			return err
		}
		applied.Version, applied.Changed, stored.Value = edited.Commit, true, s.Value
	}

	// The user has not read what has merged with the value.
	reading := control.NewReading(at.Path, headsOf(string(base)))
	if given, ok := stringOf(s.Value); ok {
		was, _ := b.ReadDoc(ctx, at, control.ReadOptions{Version: string(base)}) // without a value there, none is cited
		source := control.TextAt{Version: strings.Join(reading.Heads, "."), Text: charactersOf(was.Value)}
		reading = control.NewReading(at.Path, headsOf(applied.Version)).OfText(charactersOf(stored.Value), given, source)
	}
	a.remember(ctx, file, reading)
	return a.applied(applied, nil)
}

// isScalar reports whether JSON is neither an array nor an object. With the tags of types, texts and counters are objects.
func isScalar(value json.RawMessage) bool {
	return bytes.IndexAny(bytes.TrimSpace(value), "[{") != 0
}

// charactersOf returns the content of a string or text in JSON with the tags of types, and otherwise "".
func charactersOf(value json.RawMessage) string {
	if text, ok := stringOf(value); ok {
		return text
	}
	var tagged struct {
		Text string `json:"$text"`
	}
	_ = json.Unmarshal(value, &tagged) // another type has no characters
	return tagged.Text
}

// headsOf returns the commits of a version.
func headsOf(version string) []string {
	heads, _, _ := strings.Cut(version, "~")
	return strings.Split(heads, ".")
}

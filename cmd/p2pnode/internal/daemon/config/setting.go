package config

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/internal/base/suggest"
)

// typosMax is the most edits by which an unknown key may differ from the one suggested for it.
const typosMax = 3

// A Setting is one key of a Config.
type Setting struct {
	Key     string
	field   any // *string, *[]string or *bool
	Default any // of the field's type
	Doc     string
	check   check // of a string, or of each in a list; nil for a bool
}

// Find returns the setting with the given key.
func (c *Config) Find(key string) (Setting, error) {
	for _, s := range c.Settings() {
		if s.Key == key {
			return s, nil
		}
	}
	return Setting{}, invalid(suggestKey(key), "unknown key %q", key)
}

// suggestKey returns the hint for an unknown key.
func suggestKey(key string) string {
	var keys []string
	for _, s := range Default().Settings() {
		keys = append(keys, s.Key)
	}
	nearest, edits := suggest.Nearest(strings.ToLower(strings.ReplaceAll(key, "-", "_")), keys)
	if edits > typosMax {
		return "each setting is listed as a flag in p2pnode daemon --help"
	}
	return fmt.Sprintf("did you mean %q?", nearest)
}

// Env returns the name of the setting's environment variable.
func (s Setting) Env() string { return "P2PNODE_" + strings.ToUpper(s.Key) }

// Value returns the current value: a string, a []string or a bool.
func (s Setting) Value() any { return reflect.ValueOf(s.field).Elem().Interface() }

func (s Setting) store(v any) { reflect.ValueOf(s.field).Elem().Set(reflect.ValueOf(v)) }

// hint describes the setting in place: config explain needs a repo with a valid configuration.
func (s Setting) hint() string { return s.Key + ": " + s.Doc }

// Format returns a setting's value in the form that Save accepts.
func Format(v any) string {
	if list, ok := v.([]string); ok {
		return strings.Join(list, ",")
	}
	return fmt.Sprint(v)
}

// parse sets s from text, in which commas separate the members of a list.
func (s Setting) parse(text string) error {
	text = unquote(text)
	switch s.Default.(type) {
	case bool:
		v, err := parseBool(text)
		if err == nil {
			s.store(v)
		}
		return withStray(err, text)
	case []string:
		return s.setList(strings.Split(text, ","))
	}
	text, err := s.checked(text)
	if err == nil {
		s.store(text)
	}
	return err
}

// set sets s from a decoded TOML value. A scalar is parsed as its text, so mdns = "false" and limit_up = 0 are accepted
// although their TOML types are wrong.
func (s Setting) set(v any) error {
	members, isList := v.([]any)
	if _, wantsList := s.Default.([]string); !isList || !wantsList {
		text, err := spell(v)
		if err != nil {
			return err
		}
		return s.parse(text)
	}

	texts := make([]string, len(members))
	for i, m := range members {
		var ok bool
		texts[i], ok = m.(string)
		if !ok {
			return fmt.Errorf("%v is not a string", m)
		}
	}
	return s.setList(texts)
}

func spell(v any) (string, error) {
	switch v := v.(type) {
	case string, bool, int64:
		return fmt.Sprint(v), nil
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64), nil
	case []any:
		return "", errors.New("expected one value, not a list")
	}
	return "", errors.New("expected a string, not a table or a date")
}

// setList stores the members that are not blank, if all pass the setting's check.
func (s Setting) setList(members []string) error {
	var list []string
	for _, text := range members {
		text = unquote(text)
		if text == "" {
			continue
		}
		text, err := s.checked(text)
		if err != nil {
			return err
		}
		list = append(list, text)
	}
	s.store(list)
	return nil
}

func (s Setting) checked(text string) (string, error) {
	spelled, err := s.check(text)
	return spelled, withStray(err, text)
}

// withStray extends a non-nil err with a note on a hard-to-see character in text, if there is one.
func withStray(err error, text string) error {
	if stray := suggest.Stray(text); err != nil && stray != "" {
		return fmt.Errorf("%w; %s", err, stray)
	}
	return err
}

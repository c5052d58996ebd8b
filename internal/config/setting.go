package config

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/internal/suggest"
)

// typosMax is the most edits by which an unknown key may differ from the one suggested for it.
const typosMax = 3

// A Setting is one key of a Config.
type Setting struct {
	Key     string
	field   any // *string, *[]string or *bool
	Default any // of the field's type
	Doc     string
	check   func(string) error // of a string, or of each in a list; may be nil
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
		return "p2pnode config list shows all keys"
	}
	return fmt.Sprintf("did you mean %q?", nearest)
}

// Env returns the name of the setting's environment variable.
func (s Setting) Env() string { return "P2PNODE_" + strings.ToUpper(s.Key) }

// Value returns the current value: a string, a []string or a bool.
func (s Setting) Value() any { return reflect.ValueOf(s.field).Elem().Interface() }

func (s Setting) store(v any) { reflect.ValueOf(s.field).Elem().Set(reflect.ValueOf(v)) }

func (s Setting) hint() string { return "p2pnode config explain " + s.Key }

// Format returns a setting's value in the form that Save accepts.
func Format(v any) string {
	if list, ok := v.([]string); ok {
		return strings.Join(list, ",")
	}
	return fmt.Sprint(v)
}

// parse sets s from text, in which commas separate the members of a list.
func (s Setting) parse(text string) error {
	switch s.Default.(type) {
	case bool:
		v, err := strconv.ParseBool(text)
		if err != nil {
			return fmt.Errorf("%q is not true or false", text)
		}
		return s.set(v)
	case []string:
		var list []string
		for part := range strings.SplitSeq(text, ",") {
			if part = strings.TrimSpace(part); part != "" {
				list = append(list, part)
			}
		}
		return s.storeChecked(list, list...)
	}
	return s.set(text)
}

// set sets s from a decoded TOML value.
func (s Setting) set(v any) error {
	switch s.Default.(type) {
	case bool:
		if _, ok := v.(bool); !ok {
			return fmt.Errorf("%v is not true or false", v)
		}
		return s.storeChecked(v)
	case []string:
		members, ok := v.([]any)
		if !ok {
			return fmt.Errorf("%v is not a list of strings", v)
		}
		list := make([]string, len(members))
		for i, m := range members {
			if list[i], ok = m.(string); !ok {
				return fmt.Errorf("%v is not a string", m)
			}
		}
		return s.storeChecked(list, list...)
	}
	text, ok := v.(string)
	if !ok {
		return fmt.Errorf("%v is not a string", v)
	}
	return s.storeChecked(text, text)
}

// storeChecked stores v if all of its texts pass the setting's check.
func (s Setting) storeChecked(v any, texts ...string) error {
	if s.check != nil {
		for _, text := range texts {
			if err := s.check(text); err != nil {
				return err
			}
		}
	}
	s.store(v)
	return nil
}

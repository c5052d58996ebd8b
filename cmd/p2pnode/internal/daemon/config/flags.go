package config

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"
)

// flag returns the name of the setting's flag. One that is on by default is turned off with --no-KEY.
func (s Setting) flag() string {
	name := strings.ReplaceAll(s.Key, "_", "-")
	if s.Default == true {
		return "no-" + name
	}
	return name
}

// DefineFlags defines a flag for every setting.
func DefineFlags(f *pflag.FlagSet) {
	for _, s := range Default().Settings() {
		switch v := s.Default.(type) {
		case string:
			f.String(s.flag(), v, s.Doc)
		case []string:
			f.StringArray(s.flag(), nil, s.Doc+"; repeatable")
		case bool:
			if v {
				s.Doc = "do not " + s.Doc
			}
			f.Bool(s.flag(), false, s.Doc)
		}
	}
	f.String("psk", "", "same as --psk-file")
}

// ApplyFlags overrides c with those flags of DefineFlags that were given.
func (c *Config) ApplyFlags(f *pflag.FlagSet) error {
	for _, s := range c.Settings() {
		name := s.flag()
		if name == "psk-file" && f.Changed("psk") {
			name = "psk"
		}
		if !f.Changed(name) {
			continue
		}
		if err := s.apply(f.Lookup(name).Value); err != nil {
			return fmt.Errorf("invalid --%s: %w", name, err)
		}
		c.origins[s.Key] = "--" + name
	}
	c.locatePSK()
	return nil
}

func (s Setting) apply(flag pflag.Value) error {
	if list, ok := flag.(pflag.SliceValue); ok {
		return s.parse(strings.Join(list.GetSlice(), ","))
	}
	if s.Default == true {
		return s.set(flag.String() == "false")
	}
	return s.parse(flag.String())
}

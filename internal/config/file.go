package config

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/pelletier/go-toml/v2"

	"github.com/p2pnode/p2pnode/internal/outfile"
)

// fileName is the configuration file in the repo.
const fileName = "config.toml"

// Save sets one key in the configuration file of the repo in dir, keeping its comments
// and order. In text, commas separate the members of a list.
func Save(dir, key, text string) error {
	if key == "psk_file" {
		text = absolute(text)
	}
	v, err := Parse(key, text)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, fileName)
	data, err := readTOML(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, err := parseFile(path, data); err != nil {
		return err
	}
	edited, err := editConfig(string(data), key, v)
	if err != nil {
		return err
	}
	if _, err := parseFile(path, []byte(edited)); err != nil {
		return fmt.Errorf("set %s: the result would not be valid, nothing was changed: %w", key, err)
	}
	return outfile.Write(path, []byte(edited), outfile.Options{NewMode: 0o600, FolderOwner: true})
}

// Parse returns the value that Save would give key.
func Parse(key, text string) (any, error) {
	s, err := Default().Find(key)
	if err != nil {
		return nil, err
	}
	if err := s.parse(text); err != nil {
		return nil, invalid(s.hint(), "set %s: %v", key, err)
	}
	return s.Value(), nil
}

// absolute returns the absolute path of an existing file, since the daemon may start in
// another folder. Other names are left for locate to find in the repo.
func absolute(name string) string {
	if _, err := os.Stat(name); err != nil {
		return name
	}
	if path, err := filepath.Abs(name); err == nil {
		return path
	}
	return name
}

// locate resolves a file name from config.toml: against the current folder if the file is
// there, and otherwise against the repo.
func locate(dir, name string) string {
	if name == "" || filepath.IsAbs(name) {
		return name
	}
	if _, err := os.Stat(name); err == nil {
		return name
	}
	return filepath.Join(dir, name)
}

// readFile decodes the file, which need not exist. Unknown keys are an error.
func readFile(path string) (map[string]any, error) {
	data, err := readTOML(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return parseFile(path, data)
}

// readTOML reads a TOML file. If only no-break spaces, as pasted from a web page, keep it
// from parsing, they are replaced by spaces.
func readTOML(path string) ([]byte, error) {
	data, err := readText(path)
	if err == nil && !parses(string(data)) {
		if plain := bytes.ReplaceAll(data, []byte("\u00a0"), []byte(" ")); parses(string(plain)) {
			return plain, nil
		}
	}
	return data, err
}

func parseFile(path string, data []byte) (map[string]any, error) {
	var file map[string]any
	if err := toml.Unmarshal(data, &file); err != nil {
		var at *toml.DecodeError
		if errors.As(err, &at) {
			row, col := at.Position()
			return nil, invalid("", "read %s:%d:%d: %v", path, row, col, err)
		}
		return nil, invalid("", "read %s: %v", path, err)
	}
	for _, key := range slices.Sorted(maps.Keys(file)) {
		if _, err := Default().Find(key); err != nil {
			return nil, invalid(suggestKey(key), "read %s: unknown key %q", path, key)
		}
	}
	return file, nil
}

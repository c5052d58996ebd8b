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
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// fileName is the configuration file in the repo.
const fileName = "config.toml"

// retiredKey is a setting of earlier releases, which a file may still have. It is ignored.
const retiredKey = "gateway_owners"

// backslashAdvice is for a Windows path in a TOML string.
const backslashAdvice = `a backslash in double quotes begins an escape: put a Windows path in single quotes, 'C:\keys\psk.key', or write it with /`

// Save sets one key in the configuration file of the repo in dir, keeping its comments
// and order. In text, commas separate the members of a list.
func Save(dir, key, text string) error {
	if key == "psk_file" {
		text = portable(dir, text)
	}
	v, err := Parse(key, text)
	if err != nil {
		return err
	}

	// The file is parsed before and after the edit, so that an existing mistake is not blamed on the new value.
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
		return fmt.Errorf("set %s: the edited file would be invalid, so it is unchanged: %w", key, err)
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

// portable spells a relative name so that the daemon finds the file from any folder: relative to the repo
// if the file is in it, so that the repo can move, and else in full. Other names are left for locatePSK.
func portable(repo, name string) string {
	path, err := filepath.Abs(name)
	if err != nil || filepath.IsAbs(name) || !exists(name) {
		return name
	}
	folder, _ := filepath.EvalSymlinks(filepath.Dir(path)) // "" is in no repo
	repo, _ = filepath.EvalSymlinks(repo)
	if below, err := filepath.Rel(repo, filepath.Join(folder, filepath.Base(path))); err == nil && filepath.IsLocal(below) {
		return filepath.ToSlash(below)
	}
	return path
}

// locatePSK resolves PSKFile against the home folder for ~, else the current folder, else the repo.
func (c *Config) locatePSK() {
	name := ExpandHome(c.PSKFile)
	if inRepo := filepath.Join(c.repo, name); name != "" && !filepath.IsAbs(name) && !exists(name) && exists(inRepo) {
		name = inRepo
	}
	c.PSKFile = name
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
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

// readStatement is readFile for the one statement that sets key. Mistakes in other lines do not matter.
func readStatement(path, key string) (map[string]any, error) {
	data, err := readTOML(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if start, end, found := findStatement(string(data), key); found {
		return parseFile(path, data[start:end])
	}
	lines := strings.Split(string(data), "\n")
	if slices.ContainsFunc(lines, func(line string) bool { return assigns(line, key) }) {
		return nil, invalid("edit the file", "read %s: the value of %s is not valid TOML", path, key)
	}
	return nil, nil
}

// readTOML reads a TOML file. If only no-break spaces, as pasted from a web page, keep it
// from parsing, they are replaced by spaces.
func readTOML(path string) ([]byte, error) {
	data, err := readText(path)
	if err == nil && !parses(data) {
		if plain := bytes.ReplaceAll(data, []byte("\u00a0"), []byte(" ")); parses(plain) {
			return plain, nil
		}
	}
	return data, err
}

func parses(data []byte) bool {
	var file map[string]any
	return toml.Unmarshal(data, &file) == nil
}

// syntaxError is the parser's error with its position.
func syntaxError(path string, data []byte, err error) error {
	at, ok := errors.AsType[*toml.DecodeError](err)
	if !ok {
		return invalid("", "read %s: %v", path, err)
	}

	row, column := at.Position()
	hint := ""
	if lines := strings.Split(string(data), "\n"); row <= len(lines) && strings.Contains(lines[row-1], `\`) {
		hint = backslashAdvice
	}
	return invalid(hint, "read %s:%d:%d: %v", path, row, column, err)
}

func parseFile(path string, data []byte) (map[string]any, error) {
	var file map[string]any
	if err := toml.Unmarshal(data, &file); err != nil {
		return nil, syntaxError(path, data, err)
	}

	delete(file, retiredKey)

	// The keys are sorted so that a file with several mistakes always gives the same error.
	for _, key := range slices.Sorted(maps.Keys(file)) {
		if _, isTable := file[key].(map[string]any); isTable {
			return nil, invalid("remove the line ["+key+"]", "read %s: %q is a table, but all settings are top-level keys", path, key)
		}
		if _, err := Default().Find(key); err != nil {
			return nil, invalid(suggestKey(key), "read %s: unknown key %q", path, key)
		}
	}
	return file, nil
}

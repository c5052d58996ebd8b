package config

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/base/suggest"
	"github.com/p2pnode/p2pnode/internal/fsio/pskfile"
)

// readPSK reads the key of a private network: 32 bytes in hex, by themselves or in the format of
// libp2p.
func readPSK(path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	data, err := pskfile.ReadFile(path)
	if err != nil {
		return nil, invalid(missingHint(path, err), "read psk_file: %v", err)
	}
	key, err := pskfile.Decode(data)
	if err != nil {
		return nil, invalid("to generate a key: openssl rand -hex 32", "read psk_file %s: %v", path, err)
	}
	return key, nil
}

// missingHint says why a path leads to no file.
func missingHint(path string, err error) string {
	_, notKey := pskfile.Decode([]byte(path))
	switch stray := suggest.Stray(path); {
	case !errors.Is(err, fs.ErrNotExist):
		return ""
	case stray != "":
		return stray
	case filepath.Separator != '\\' && strings.Contains(path, `\`):
		return "a backslash separates folders only on Windows: use /"
	case strings.ContainsAny(path, "$%"):
		return "variables in a setting are not expanded: use ~/ or the full path"
	case notKey == nil:
		return "psk_file takes the path of a key file, not the key itself"
	case !filepath.IsAbs(path):
		return "a relative path is resolved against the current folder, then the repo"
	}
	return ""
}

package repo

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// loadKey reads the private key, or generates an Ed25519 key if there is none. Kubernetes makes all files
// of a volume readable by their group when a pod starts; loadKey revokes that access to the key.
func (r *Repo) loadKey() (err error) {
	path := filepath.Join(r.dir, "key")
	r.Key, err = readKey(path)
	if errors.Is(err, fs.ErrNotExist) {
		r.Key, err = makeKey(path)
	}
	if err != nil {
		return err
	}
	defer func() { r.Exposed = outfile.IsExposed(path) || (!modesKept && outfile.IsExposed(r.dir)) }()
	if !modesKept {
		outfile.Restrict(path)
		return nil
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm()&0o077 == 0 || IgnoresModes(r.dir) {
		return err
	}
	r.KeyWasOpen = true
	if err := os.Chmod(path, 0o600); err != nil {
		return fmt.Errorf("%w: %w", keyModeError(path, info), err)
	}
	return nil
}

func keyModeError(path string, info fs.FileInfo) error {
	return fmt.Errorf("read key %s with mode %04o (run chmod 600): %w", path, info.Mode().Perm(), ErrKeyMode)
}

// readKey reads the private key at path. It refuses a file that all users can read.
func readKey(path string) (crypto.PrivKey, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("read key: %w", err)
	}
	if modesKept && info.Mode().Perm()&0o007 != 0 && !IgnoresModes(filepath.Dir(path)) {
		return nil, keyModeError(path, info)
	}
	return parseKey(path)
}

// IgnoresModes reports whether a new private file in dir is readable by others, as on exFAT. There
// chmod is no remedy.
func IgnoresModes(dir string) bool {
	f, err := os.CreateTemp(dir, outfile.TempPrefix+"*")
	if err != nil {
		return false
	}
	defer outfile.Remove(f.Name())
	defer f.Close()
	outfile.Restrict(f.Name())
	return outfile.IsExposed(f.Name())
}

func parseKey(path string) (crypto.PrivKey, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read key: %w", err)
	}
	key, err := crypto.UnmarshalPrivateKey(text)
	if err != nil {
		return nil, fmt.Errorf("read key %s: %w", path, err)
	}
	return key, nil
}

func makeKey(path string) (crypto.PrivKey, error) {
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("make key: %w", err)
	}
	text, err := crypto.MarshalPrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("make key: %w", err)
	}
	if err := outfile.Write(path, text, outfile.Options{NewMode: 0o600}); err != nil {
		return nil, fmt.Errorf("make key: %w", err)
	}
	return key, nil
}

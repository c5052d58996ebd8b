// Package fsrepo reads the repo of a stopped Kubo: blocks in flatfs or in the user's files, pins, the MFS root and
// IPNS records in LevelDB, keys and configuration.
//
// Invariant: no file is opened for writing, and every block is hashed. On Linux access times stay too, if the caller
// owns the files.
//
// Sources: https://github.com/ipfs/kubo/blob/master/docs/datastores.md and repos that Kubo 0.43 made.
package fsrepo

import (
	"bytes"
	"encoding/base32"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/gofrs/flock"
	"github.com/syndtr/goleveldb/leveldb"

	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
)

// The repo formats that are read. Before 12, Kubo named blocks by CID instead of multihash.
const versionMin, versionMax = 12, 18

// smallFileMax bounds the configuration, a key and other files that are read whole, in bytes.
const smallFileMax = 16 << 20

// Errors of Open and CheckStores.
var (
	ErrNoRepo  = errors.New("no Kubo repo is there")
	ErrRunning = errors.New("another process, probably Kubo, has it open")
	ErrVersion = errors.New("unsupported repo version")
	ErrStore   = errors.New("unsupported datastore")
)

// Repo is an open Kubo repo. While it is open, Kubo cannot start on it.
type Repo struct {
	Config Config
	// TornLog means that the end of LevelDB's log is unreadable, as after a crash. Kubo drops that part too.
	TornLog bool

	dir    string
	stores store // from datastore_spec
	blocks string
	shard  func(name string) string
	lock   *flock.Flock
	db     *leveldb.DB // nil if the state is in another kind of store
}

// store is a datastore, or a set of mounted ones.
type store struct {
	Type, Mountpoint, Path, ShardFunc string
	Mounts                            []store
}

// Open opens the repo in dir. It succeeds for every kind of datastore, since keys and configuration are plain files.
func Open(dir string) (_ *Repo, err error) {
	r := &Repo{}
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("open the Kubo repo %s: %w", dir, err), r.Close())
		}
	}()

	if r.dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	if err := r.readJSON("datastore_spec", &r.stores); isAbsent(err) {
		return nil, ErrNoRepo
	} else if err != nil {
		return nil, err
	}
	if err := r.checkVersion(); err != nil {
		return nil, err
	}
	if err := r.readJSON("config", &r.Config); err != nil {
		return nil, err
	}

	// Other kinds of datastore stay unopened, and CheckStores reports them.
	if state := r.mounted("/"); state.Type == "levelds" {
		if err := r.openState(r.locate(state.Path)); err != nil {
			return nil, err
		}
	}
	if blocks := r.mounted("/blocks"); blocks.Type == "flatfs" {
		r.blocks = r.locate(blocks.Path)
		r.shard, err = parseShard(blocks.ShardFunc)
	}
	return r, err
}

// Close lets Kubo start again.
func (r *Repo) Close() (err error) {
	if r.db != nil {
		err = r.db.Close()
	}
	if r.lock != nil {
		err = errors.Join(err, r.lock.Close())
	}
	return err
}

// CheckStores returns ErrStore unless the repo has Kubo's default datastores, which are the only ones that are read.
func (r *Repo) CheckStores() error {
	if r.db != nil && r.shard != nil && len(r.stores.Mounts) == 2 {
		return nil
	}
	var kinds []string
	for _, s := range r.stores.Mounts {
		kinds = append(kinds, s.Type)
	}
	if len(kinds) == 0 {
		kinds = []string{r.stores.Type}
	}
	return fmt.Errorf("read the Kubo repo %s: %w %s; only flatfs with LevelDB is read", r.dir, ErrStore, strings.Join(kinds, " with "))
}

// HasState reports whether pins, the MFS root and IPNS records can be read.
func (r *Repo) HasState() bool { return r.db != nil }

func (r *Repo) mounted(at string) store {
	for _, s := range r.stores.Mounts {
		if s.Mountpoint == at {
			return s
		}
	}
	return store{}
}

func (r *Repo) locate(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(r.dir, path)
}

func (r *Repo) checkVersion() error {
	text, err := r.readText("version")
	if err != nil {
		return err
	}
	v, err := strconv.Atoi(string(text))
	if err != nil || v < versionMin || v > versionMax {
		return fmt.Errorf("%w %.20q: versions %d to %d are read", ErrVersion, text, versionMin, versionMax)
	}
	return nil
}

// readText reads a file that a user may have edited, without the byte order mark and the space around it.
func (r *Repo) readText(name string) ([]byte, error) {
	text, err := readFile(r.locate(name), smallFileMax)
	return bytes.TrimSpace(textfile.Decode(text)), err
}

func (r *Repo) readJSON(name string, v any) error {
	text, err := r.readText(name)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, v); err != nil {
		return fmt.Errorf("read %s as JSON in UTF-8: %w", name, err)
	}
	return nil
}

// SwarmKey returns the content of swarm.key, or nil unless the repo is in a private network.
func (r *Repo) SwarmKey() ([]byte, error) {
	key, err := readFile(r.locate("swarm.key"), smallFileMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return append([]byte{}, key...), err
}

// Key is a key of the keystore.
type Key struct {
	Name string
	Data []byte // the private key, in libp2p's encoding
	Err  error  // why Data cannot be read
}

// Keys returns the named keys, without the identity.
func (r *Repo) Keys() (keys []Key, _ error) {
	dir := r.locate("keystore")
	entries, err := readDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		encoded, ok := strings.CutPrefix(e.Name(), "key_")
		name, err := keyEncoding().DecodeString(strings.ToUpper(encoded))
		if ok && err == nil { // Kubo ignores other files too
			k := Key{Name: string(name)}
			k.Data, k.Err = readFile(filepath.Join(dir, e.Name()), smallFileMax)
			keys = append(keys, k)
		}
	}
	return keys, nil
}

// keyEncoding spells bytes in the names of files and in LevelDB's keys.
func keyEncoding() *base32.Encoding { return base32.StdEncoding.WithPadding(base32.NoPadding) }

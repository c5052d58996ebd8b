package derived

import (
	"bytes"
	"crypto/sha256"
	"encoding/gob"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// The seal is a file:
//
//	fingerprint (32) | a sealedTable for each name, in gob
type sealedTable struct {
	Ready, OnDisk bool
	Recent        map[string]string
}

func (db *DB) sealPath() string { return filepath.Join(db.o.Dir, "seal") }

// seal records the state of the tables for the next Open. A table that this build has not used may be outdated, so it
// is not recorded as ready.
func (db *DB) seal() error {
	tables := make(map[string]sealedTable)
	for name, t := range db.tables {
		tables[name] = sealedTable{t.state == ready && t.used, t.onDisk, t.recent}
	}
	var body bytes.Buffer
	if err := errors.Join(gob.NewEncoder(&body).Encode(tables), db.o.Room(spaceMin)); err != nil {
		return err
	}
	sum, err := db.fingerprint(body.Bytes())
	if err := errors.Join(err, os.MkdirAll(db.o.Dir, 0o700)); err != nil {
		return err
	}
	return os.WriteFile(db.sealPath(), append(sum, body.Bytes()...), 0o600)
}

// unseal restores the tables from the seal, or returns ErrLost. It removes the seal first, so that a crash of this
// process leaves none.
func (db *DB) unseal() error {
	data, err := os.ReadFile(db.sealPath())
	if err != nil || len(data) < sha256.Size || outfile.Remove(db.sealPath()) != nil {
		return ErrLost
	}

	var tables map[string]sealedTable
	sum, err := db.fingerprint(data[sha256.Size:])
	body, intact := bytes.CutPrefix(data, sum)
	if err != nil || !intact || gob.NewDecoder(bytes.NewReader(body)).Decode(&tables) != nil {
		return ErrLost
	}

	for name, sealed := range tables {
		t := db.Table(name)
		t.onDisk, t.used = sealed.OnDisk, false
		if sealed.Ready {
			t.state, t.recent = ready, sealed.Recent
			db.changes += len(t.recent)
		}
		if t.onDisk && db.disk == nil && db.openDisk() != nil {
			return ErrLost
		}
	}
	return nil
}

// fingerprint hashes the seal's body, and the name, size and time of each file in the source and the database. Checksums
// guard the database's tables. Its manifest is hashed too, since Pebble takes a damaged end for a torn write.
func (db *DB) fingerprint(body []byte) ([]byte, error) {
	h := sha256.New()
	h.Write(body)
	for _, dir := range []string{db.o.Source, db.diskDir()} {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, e := range entries {
			if e.Name() == "LOCK" { // each run makes it anew on Windows
				continue
			}
			info, err := e.Info()
			if err != nil {
				return nil, err
			}
			fmt.Fprintln(h, e.Name(), info.Size(), info.ModTime().UnixNano())

			if dir == db.diskDir() && strings.HasPrefix(e.Name(), "MANIFEST") {
				manifest, err := os.ReadFile(filepath.Join(dir, e.Name()))
				if err != nil {
					return nil, err
				}
				h.Write(manifest)
			}
		}
	}
	return h.Sum(nil), nil
}

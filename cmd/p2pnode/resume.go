package main

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/infile"
	"github.com/p2pnode/p2pnode/internal/outfile"
)

// A get records its target in the repo until it is complete. Repeating the command then continues
// the get, and is no new consent to replace files: only those that the first run would have
// replaced may go. Records are best effort; a repo that takes none makes every get a first run.

// recordPrefix begins the names of records. A hash of the target follows, so that a get of other
// content to the same target supersedes the record.
const recordPrefix = "unfinished-get-"

// getRecord describes a get that is not complete.
type getRecord struct {
	Ref   string `json:"ref"`
	Named bool   `json:"named"` // the user chose the target with -o
	// Since is when the first run began. Files changed since then are kept; the zero time keeps all.
	Since time.Time `json:"since"`
}

// resumption is the relation of a get to earlier runs of the same command.
type resumption struct {
	file      string // of the record for this target
	record    getRecord
	here      bool // an earlier run wrote to this target
	elsewhere bool // an earlier run without -o wrote in another folder
}

// findResumption reads the records in repo for a get of ref to out, and removes expired ones.
func findResumption(repo, ref, out string, named bool) (resumption, error) {
	target, err := filepath.Abs(out)
	if err != nil {
		return resumption{}, err
	}
	if dir, err := filepath.EvalSymlinks(filepath.Dir(target)); err == nil {
		target = filepath.Join(dir, filepath.Base(target))
	}
	sum := sha256.Sum256([]byte(target))
	r := resumption{file: filepath.Join(repo, recordPrefix+hex.EncodeToString(sum[:16])), record: getRecord{Ref: ref, Named: named}}
	entries, _ := os.ReadDir(repo)
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), recordPrefix) {
			continue
		}
		file := filepath.Join(repo, e.Name())
		switch earlier, ok := readRecord(file); {
		case !ok || earlier.Ref != ref || earlier.Named != named:
		case file == r.file:
			r.here, r.record = true, earlier
		case !named:
			r.elsewhere = true
		}
	}
	return r, nil
}

func readRecord(file string) (r getRecord, ok bool) {
	if info, err := os.Stat(file); err == nil && time.Since(info.ModTime()) > keptTime {
		_ = os.Remove(file) // the next get tries again
		return r, false
	}
	text, err := os.ReadFile(file)
	return r, err == nil && json.Unmarshal(text, &r) == nil
}

// begin records the get, and returns which existing files it must keep: nil for none. A target
// that is foreign, chosen by a ticket's issuer, never has a file replaced.
func (r *resumption) begin(out string, foreign bool) (keep func(fs.FileInfo) bool) {
	mayReplace := !foreign && !r.elsewhere && !r.here
	if _, err := os.Lstat(out); err == nil && mayReplace {
		r.record.Since = time.Now()
	}
	if text, err := json.Marshal(r.record); err == nil {
		_ = outfile.Write(r.file, text, outfile.Options{Mode: 0o600, FolderOwner: true, NoSync: true})
	}
	if mayReplace {
		return nil
	}
	since := r.record.Since
	return func(info fs.FileInfo) bool { return foreign || !infile.ChangeTime(info).Before(since) }
}

// finish removes the record, so that the next get is a first run.
func (r *resumption) finish() { _ = os.Remove(r.file) }

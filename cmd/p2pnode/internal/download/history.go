package download

import (
	"bytes"
	"crypto/sha256"
	"encoding/gob"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/node"
)

const (
	// historyPrefix begins the name of a history's file. A hash of the folder and the sender follows.
	historyPrefix = "download-history-"
	// historiesMax is how many of the latest histories are kept.
	historiesMax = 1024
)

// A historyFile stores the extract.History of one folder and one sender, so that one sender's files never count as
// another's. Without it, every file there counts as the user's own.
type historyFile string

// historyOf returns the history of the sender and a folder.
func (d *download) historyOf(dir string) *extract.History {
	dir, _ = filepath.Abs(dir)
	if d.histories[dir] == nil {
		f, _ := d.latestHistory(dir)
		d.histories[dir] = f.load()
	}
	return d.histories[dir]
}

// latestHistory returns the file of historyOf, if any. A user may download with and without a repo in turns, so the
// latest of its places counts.
func (d *download) latestHistory(dir string) (latest historyFile, saved time.Time) {
	for _, place := range []string{d.UserRepo, historyFolder()} {
		f := historyIn(place, dir, d.Sender)
		if info, err := os.Stat(string(f)); place != "" && err == nil && info.ModTime().After(saved) {
			latest, saved = f, info.ModTime()
		}
	}
	return latest, saved
}

// saveHistories saves the histories that have been read, of which the download has added to one.
func (d *download) saveHistories() {
	place := d.Repo
	if d.Temporary || node.IsBackup(place) { // a download leaves a backup unchanged
		place = historyFolder()
	}
	for dir, h := range d.histories {
		historyIn(place, dir, d.Sender).save(h)
	}
}

// historyFolder holds the histories of gets without a repo.
func historyFolder() string { return cacheFolder() + "-history" }

func historyIn(place, dir, sender string) historyFile {
	sum := sha256.Sum256([]byte(dir + "\x00" + sender))
	return historyFile(filepath.Join(place, fmt.Sprintf("%s%x", historyPrefix, sum[:16])))
}

// load returns an empty history if the file is missing or damaged.
func (f historyFile) load() *extract.History {
	text, _ := os.ReadFile(string(f))
	var h extract.History
	if gob.NewDecoder(bytes.NewReader(text)).Decode(&h) == nil {
		return &h
	}
	var origins map[uint64]extract.Origin // all that release 0.6 has stored
	if gob.NewDecoder(bytes.NewReader(text)).Decode(&origins) == nil {
		return &extract.History{Origins: origins, Pathless: true}
	}
	return new(extract.History)
}

// save is best effort, since a lost history costs only bandwidth and needless copies.
func (f historyFile) save(h *extract.History) {
	dir := filepath.Dir(string(f))
	var text bytes.Buffer
	if len(h.Origins)+len(h.Paths) == 0 || gob.NewEncoder(&text).Encode(h) != nil || os.MkdirAll(dir, 0o700) != nil {
		return
	}
	_ = outfile.Write(string(f), text.Bytes(), outfile.Options{Mode: 0o600, FolderOwner: true})

	// Keep only the latest histories.
	var histories []fs.FileInfo
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && strings.HasPrefix(e.Name(), historyPrefix) {
			histories = append(histories, info)
		}
	}
	slices.SortFunc(histories, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, old := range histories[min(len(histories), historiesMax):] {
		_ = outfile.Remove(filepath.Join(dir, old.Name()))
	}
}

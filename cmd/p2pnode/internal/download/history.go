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

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/node"
)

const (
	// historyPrefix begins the name of a history's file. A hash of the destination and the sender follows.
	historyPrefix = "download-history-"
	// historiesMax is how many of the latest histories are kept.
	historiesMax = 64
)

// A historyFile stores the extract.History of one destination and one sender, so that one sender's files never count as
// another's. It is a cache: without it, every file there counts as the user's own.
type historyFile string

func historyOf(q Request) historyFile {
	dir := q.Repo
	if q.Temporary || node.IsBackup(dir) { // a download leaves a backup unchanged
		dir = cacheFolder() + "-history"
	}
	out, _ := filepath.Abs(q.Out)
	sum := sha256.Sum256([]byte(out + "\x00" + q.Sender))
	return historyFile(filepath.Join(dir, fmt.Sprintf("%s%x", historyPrefix, sum[:16])))
}

func (f historyFile) load() extract.History {
	h := make(extract.History)
	text, _ := os.ReadFile(string(f))
	if gob.NewDecoder(bytes.NewReader(text)).Decode(&h) != nil {
		clear(h)
	}
	return h
}

// save is best effort, since a lost history only costs bandwidth.
func (f historyFile) save(h extract.History) {
	dir := filepath.Dir(string(f))
	var text bytes.Buffer
	if len(h) == 0 || gob.NewEncoder(&text).Encode(h) != nil || os.MkdirAll(dir, 0o700) != nil {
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

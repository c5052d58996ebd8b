package download

import (
	"os"
	"path/filepath"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

const (
	// neighboursMax bounds the names beside a destination among which its last release is sought.
	neighboursMax = 2000
	// likenessMin is how many bytes two names must share at their ends to pass for versions of one file.
	likenessMin = 3
)

// findSeeds returns the last release beside a new destination, as far as the sender's histories know one. The kind of
// the content is not known yet, so that may be both a folder and a file.
func (d *download) findSeeds() (seeds []extract.Seed) {
	out, _ := filepath.Abs(d.Out)
	if !extract.HasOlder(out) {
		if seed, ok := d.latestFolderIn(filepath.Dir(out)); ok {
			seeds = append(seeds, seed)
		}
	}
	if file := d.filePath(); !extract.HasOlder(file) {
		if seed, ok := d.fileLike(file); ok {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

// filePath returns the absolute path that the download gets if it is a single file.
func (d *download) filePath() string {
	out, _ := filepath.Abs(d.Out)
	if info, err := os.Stat(out); err == nil && info.IsDir() {
		return filepath.Join(out, d.Name)
	}
	return out
}

// latestFolderIn returns the folder in dir to which the sender has delivered last.
func (d *download) latestFolderIn(dir string) (_ extract.Seed, ok bool) {
	var latest string
	var history historyFile
	var saved time.Time
	names, _ := outdir.ReadNames(dir, neighboursMax)
	for _, name := range names {
		path := filepath.Join(dir, name)
		if f, at := d.latestHistory(path); at.After(saved) && extract.HasOlder(path) {
			latest, history, saved = path, f, at
		}
	}
	return extract.Seed{Path: latest, History: history.load()}, latest != ""
}

// fileLike returns the file beside path that the sender has delivered and whose name is most like it, or of several
// the newest.
func (d *download) fileLike(path string) (_ extract.Seed, ok bool) {
	dir, name := filepath.Dir(path), filepath.Base(path)
	f, _ := d.latestHistory(dir)
	history := f.load()
	if len(history.Paths) == 0 {
		return extract.Seed{}, false
	}

	var best os.FileInfo
	score := likenessMin
	names, _ := outdir.ReadNames(dir, neighboursMax)
	for _, other := range names {
		like := likeness(name, other)
		if like < score || !history.Lists(other) {
			continue
		}
		info, err := os.Lstat(filepath.Join(dir, other))
		if err == nil && info.Mode().IsRegular() && (best == nil || like > score || info.ModTime().After(best.ModTime())) {
			best, score = info, like
		}
	}
	if best == nil {
		return extract.Seed{}, false
	}
	return extract.Seed{Path: filepath.Join(dir, best.Name()), History: history}, true
}

// likeness counts the bytes that two names share at their beginnings and their ends.
func likeness(a, b string) int {
	n, head, tail := min(len(a), len(b)), 0, 0
	for head < n && a[head] == b[head] {
		head++
	}
	for head+tail < n && a[len(a)-1-tail] == b[len(b)-1-tail] {
		tail++
	}
	return head + tail
}

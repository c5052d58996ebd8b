package repo

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/blockstore/disk/volume"
	"github.com/p2pnode/p2pnode/internal/outfile"
)

const (
	// backupListMax is how long a list of segments may be, in bytes: for 100,000 of them.
	backupListMax = 16 << 20
	// The state of a backup is replaced as a whole: the new one is written beside it, then the two are renamed.
	newState, OldState = "state.new", "state.old"
	// shorterSuffix marks a segment that has shrunk. It waits beside the old one until the state is
	// replaced, because the old pins may need what was cut off.
	shorterSuffix = ".new"
)

// BackupName is the file of a backup that lists its segments. A repo has none: it goes when a backup is opened.
const BackupName = "backup.json"

// SegmentsFolder is the path of the block files in a repo, with slashes.
const SegmentsFolder = "blocks/segments"

// SavedSegment is a file of blocks as a backup has it.
type SavedSegment struct {
	Name     string    `json:"name"`
	Size     int64     `json:"size"`     // bytes
	Modified time.Time `json:"modified"` // in the repo
}

// ErrNoBackup means a folder that holds something else than a backup.
var ErrNoBackup = errors.New("the folder is not empty, and holds no backup")

// BackupFolder is a folder with a backup, which is a repo as long as nobody opens it. Then it is one for good.
type BackupFolder struct {
	dir  string
	have []SavedSegment
}

// BackupResult counts what a backup has.
type BackupResult struct {
	Segments int   `json:"segments"` // files of blocks
	Bytes    int64 `json:"bytes"`    // of them
	New      int   `json:"new"`      // of them, which were copied this time
}

// OpenBackup opens the folder of an older backup, or an empty one, which is made if it is missing. The error is
// ErrNoBackup where there is anything else.
func OpenBackup(dir string) (*BackupFolder, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	files = slices.DeleteFunc(files, func(f fs.DirEntry) bool { return outfile.IsTemp(f.Name()) })
	b := &BackupFolder{dir: dir}
	text, err := os.ReadFile(filepath.Join(dir, BackupName))
	switch {
	case errors.Is(err, fs.ErrNotExist) && len(files) == 0:
		// So that whoever is interrupted finds a backup here, of nothing.
		return b, b.list(nil)
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("back up to %s: %w", dir, ErrNoBackup)
	case err == nil:
		err = json.Unmarshal(text, &b.have)
	}
	if err != nil {
		return nil, fmt.Errorf("read backup %s: %w", dir, err)
	}
	b.have = slices.DeleteFunc(b.have, func(s SavedSegment) bool {
		info, err := os.Stat(b.path(SegmentsFolder, s.Name))
		return err != nil || info.Size() != s.Size
	})
	return b, settleState(dir)
}

func (b *BackupFolder) path(names ...string) string {
	return filepath.Join(b.dir, filepath.FromSlash(path.Join(names...)))
}

// Have lists the segments that need not come again.
func (b *BackupFolder) Have() []SavedSegment { return slices.Clone(b.have) }

// Take reads what Node.Backup writes. Whenever it is interrupted, the backup that was there before still is.
func (b *BackupFolder) Take(r io.Reader) (BackupResult, error) {
	res, err := b.take(r)
	if err != nil {
		return res, fmt.Errorf("back up to %s: %w", b.dir, err)
	}
	return res, nil
}

func (b *BackupFolder) take(r io.Reader) (res BackupResult, err error) {
	in := tar.NewReader(r)
	h, err := in.Next()
	if err != nil {
		return res, err
	}
	if h.Name != BackupName || h.Size > backupListMax {
		return res, fmt.Errorf("it begins with %q, and not with a list of segments", h.Name)
	}
	var list []SavedSegment
	if err := json.NewDecoder(in).Decode(&list); err != nil {
		return res, fmt.Errorf("read list of segments: %w", err)
	}
	for _, s := range list {
		res.Segments, res.Bytes = res.Segments+1, res.Bytes+s.Size
	}
	if err := b.removeLeftovers(); err != nil {
		return res, err
	}
	for h.Name != "version" { // the last file
		if h, err = in.Next(); err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return res, err
		}
		folder, _ := path.Split(h.Name)
		if folder == SegmentsFolder+"/" {
			res.New++
		}
		if err := b.save(h, in); err != nil {
			return res, err
		}
	}
	if _, err := io.Copy(io.Discard, r); err != nil { // the reason why it ended may come after it
		return res, err
	}
	return res, b.finish(list)
}

// removeLeftovers removes what an interrupted backup had not yet put in place.
func (b *BackupFolder) removeLeftovers() error {
	for _, folder := range []string{"", "blocks", SegmentsFolder} {
		files, err := os.ReadDir(b.path(folder))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, f := range files {
			if outfile.IsTemp(f.Name()) || folder == SegmentsFolder && path.Ext(f.Name()) == shorterSuffix {
				if err := os.Remove(b.path(folder, f.Name())); err != nil {
					return err
				}
			}
		}
	}
	return os.RemoveAll(b.path(newState))
}

// saveKey writes the private key, and refuses to replace a different one.
func (b *BackupFolder) saveKey(r io.Reader) error {
	key, err := io.ReadAll(io.LimitReader(r, keySizeMax))
	if err != nil {
		return err
	}
	old, err := os.ReadFile(b.path("key"))
	if errors.Is(err, fs.ErrNotExist) {
		return outfile.Write(b.path("key"), key, outfile.Options{NewMode: 0o600})
	}
	if err == nil && !bytes.Equal(old, key) {
		return errors.New("it holds the backup of another repo: choose an empty folder")
	}
	return err
}

// save writes a file at its place; that of the state is beside the old one.
func (b *BackupFolder) save(h *tar.Header, r io.Reader) error {
	if h.Name == "key" {
		return b.saveKey(r)
	}
	folder, name := path.Split(h.Name)
	switch folder {
	case "", "blocks/":
	case SegmentsFolder + "/":
		if old, err := os.Stat(b.path(h.Name)); err == nil && old.Size() > h.Size {
			name += shorterSuffix
		}
	case "state/":
		folder = newState
	default:
		return fmt.Errorf("it has a file %q", h.Name)
	}
	if !fs.ValidPath(name) {
		return fmt.Errorf("it has a file %q", h.Name)
	}
	if err := os.MkdirAll(b.path(folder), 0o700); err != nil {
		return err
	}
	f, err := outfile.Create(b.path(folder, name), outfile.Options{NewMode: 0o600})
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := io.Copy(f, r); err != nil {
		return err
	}
	return f.Commit()
}

// finish makes what has come the backup.
func (b *BackupFolder) finish(list []SavedSegment) error {
	if _, err := os.Stat(b.path(newState)); err != nil {
		return fmt.Errorf("it has no state: %w", err)
	}
	if err := os.Rename(b.path("state"), b.path(OldState)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	err := os.Rename(b.path(newState), b.path("state"))
	if err == nil {
		err = volume.SyncDir(b.dir)
	}
	if err == nil {
		err = settleState(b.dir)
	}
	if err != nil {
		return err
	}
	files, err := os.ReadDir(b.path(SegmentsFolder))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, f := range files {
		at := b.path(SegmentsFolder, f.Name())
		if to, shorter := strings.CutSuffix(at, shorterSuffix); shorter {
			err = os.Rename(at, to)
		} else if !slices.ContainsFunc(list, func(s SavedSegment) bool { return s.Name == f.Name() }) {
			err = os.Remove(at)
		}
		if err != nil {
			return err
		}
	}
	return b.list(list)
}

// list writes which segments there are.
func (b *BackupFolder) list(list []SavedSegment) error {
	b.have = list
	text, err := json.MarshalIndent(list, "", " ")
	if err != nil {
		return err
	}
	return outfile.Write(b.path(BackupName), text, outfile.Options{NewMode: 0o600})
}

// settleState ends the replacement of a backup's state that was interrupted.
func settleState(dir string) error {
	old := filepath.Join(dir, OldState)
	if _, err := os.Stat(filepath.Join(dir, "state")); errors.Is(err, fs.ErrNotExist) {
		if err := os.Rename(old, filepath.Join(dir, "state")); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return os.RemoveAll(old)
}

// leaveBackup makes a repo of a backup that is about to be opened: from then on the two differ.
func leaveBackup(dir string) error {
	name := filepath.Join(dir, BackupName)
	if _, err := os.Stat(name); err != nil {
		return nil // it is none
	}
	if err := settleState(dir); err != nil {
		return fmt.Errorf("open backup %s: %w", dir, err)
	}
	for _, needed := range []string{"state", "version"} {
		if _, err := os.Stat(filepath.Join(dir, needed)); err != nil {
			return fmt.Errorf("open backup %s: it was never finished (back up again, or save its blocks with p2pnode restore): %w", dir, err)
		}
	}
	if err := errors.Join((&BackupFolder{dir: dir}).removeLeftovers(), os.Remove(name)); err != nil {
		return fmt.Errorf("open backup %s: %w", dir, err)
	}
	return nil
}

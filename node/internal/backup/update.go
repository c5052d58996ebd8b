package backup

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

// update is a Take under way. Until the state is replaced it only adds blocks to the folder, and afterwards it
// only removes unneeded ones; so the state has its blocks whenever the process dies.
type update struct {
	*Folder
	list      []Segment
	origin    origin
	report    *report           // nil for the oldest tars
	files     map[string][]byte // small ones, which wait for the end
	arrived   map[string]check  // segments
	denylists []string          // the names of those that have arrived
	suspect   bool              // an earlier run has met damage, or was interrupted
}

func (u *update) run(r io.Reader) (Result, error) {
	u.files, u.arrived = make(map[string][]byte), make(map[string]check)
	if err := repo.SettleBackup(u.dir); err != nil {
		return Result{}, err
	}
	others, err := u.unlisted(readJSON[[]Segment](u.path(repo.BackupName)))
	if err != nil {
		return Result{}, err
	}
	u.suspect = len(others) > 0 || exists(u.path(repo.BackupSuspect))
	if err := u.receive(tar.NewReader(r)); err != nil {
		return Result{}, err
	}

	// The source's verdict comes after the tar. That is whole if it only lacks attachments, or if the report has the verdict too.
	_, verdict := io.Copy(io.Discard, r)
	lacksAttachments := errors.Is(verdict, ErrAttachmentsMissing)
	if verdict != nil && !lacksAttachments && u.sourceDamage() == nil {
		return Result{}, verdict
	}
	res, err := u.finish(context.Background())
	if err == nil && lacksAttachments {
		return res, verdict
	}
	return res, err
}

// doubtful reports whether the folder may hold needed blocks that the listed segments lack.
func (u *update) doubtful() bool {
	return u.suspect || u.report == nil || !u.report.Complete || u.report.MoreRoots
}

func (u *update) sourceDamage() error {
	if u.report == nil {
		return nil
	}
	return damage(u.origin, u.report.Blocks, len(u.report.Docs))
}

// receive reads the tar up to its last file.
func (u *update) receive(in *tar.Reader) error {
	h, err := in.Next()
	if err != nil {
		return err
	}
	if h.Name != repo.BackupName {
		return fmt.Errorf("the backup stream begins with %q instead of the segment list", h.Name)
	}
	if err := decode(in, h, &u.list); err != nil {
		return err
	}
	for accepted := false; h.Name != "version"; {
		h, err = in.Next()
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		if err == nil && !accepted && h.Name != "key" && h.Name != repo.BackupOrigin {
			accepted, err = true, u.accept()
		}
		if err == nil {
			err = u.receiveFile(in, h)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func decode(r io.Reader, h *tar.Header, v any) error {
	text, err := readSmall(r, h, listSizeMax)
	if err == nil {
		err = json.Unmarshal(text, v)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", h.Name, err)
	}
	return nil
}

func readSmall(r io.Reader, h *tar.Header, limit int64) ([]byte, error) {
	if h.Size > limit {
		return nil, fmt.Errorf("%s has %d bytes (limit %d)", h.Name, h.Size, limit)
	}
	return io.ReadAll(r)
}

// accept refuses a source that would make the backup worse, before anything is changed.
func (u *update) accept() error {
	key := u.files["key"]
	old, err := os.ReadFile(u.path("key"))
	switch {
	case len(key) == 0:
		return errors.New("the backup stream has no key")
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case err == nil && !bytes.Equal(old, key) && sumOf(key) != u.checks.Key: // else the backup's copy has decayed
		return errors.New("the folder holds the backup of another repo, or of one with another key: choose an empty folder, or recover the key with p2pnode restore --key")
	case !u.origin.History.follows(readJSON[origin](u.path(repo.BackupOrigin)).History):
		return ErrAhead
	case u.origin.Unreadable != "" && exists(u.path("state")):
		return fmt.Errorf("nothing was changed: %w", damage(u.origin, 0, 0))
	}
	if err := u.writeFile(repo.MixedName, nil); err != nil {
		return err
	}
	return u.writeFile("key", key)
}

// receiveFile takes one file of the backup's tar, and by its name decodes it, keeps it in memory until the end, or
// writes it to the backup folder. An unknown name is an error, so the stream cannot write elsewhere.
func (u *update) receiveFile(in io.Reader, h *tar.Header) (err error) {
	folder, name := path.Split(h.Name)
	_, isSegment := segment.Number(name)
	switch {
	case h.Name == repo.BackupOrigin:
		return decode(in, h, &u.origin)
	case h.Name == repo.BackupReport:
		return decode(in, h, &u.report)
	case slices.Contains([]string{"key", "config.toml", "blocks/VERSION", "version"}, h.Name):
		u.files[h.Name], err = readSmall(in, h, fileSizeMax)
		return err
	case folder == repo.SegmentsFolder+"/" && isSegment:
		return u.receiveSegment(in, name)
	case h.Name == "state"+repo.MarkSuffix:
		return u.save(in, repo.NewState+repo.MarkSuffix, nil)
	case folder == "state/" && isPlainName(name):
		return u.save(in, path.Join(repo.NewState, name), nil)
	case isDenylist(h.Name):
		u.denylists = append(u.denylists, h.Name)
		return u.save(in, h.Name, nil)
	case isLoose(h.Name):
		return u.save(in, h.Name, nil)
	}
	return fmt.Errorf("unexpected file %q in the backup stream", h.Name)
}

// save writes a file. ready, if not nil, is called before the file gets its name.
func (u *update) save(r io.Reader, name string, ready func() error) error {
	if err := os.MkdirAll(u.path(path.Dir(name)), 0o700); err != nil {
		return err
	}
	f, err := outfile.Create(u.path(name), outfile.Options{NewMode: 0o600})
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(f, r)
	if err == nil && ready != nil {
		err = ready()
	}
	if err != nil {
		return err
	}
	return f.Commit()
}

// receiveSegment puts a segment in place. An older file of that name is replaced only if the new one begins with
// it; otherwise it moves to a free number, where it stays a part of the backup until prune has judged it.
func (u *update) receiveSegment(r io.Reader, name string) error {
	at := path.Join(repo.SegmentsFolder, name)
	old, sum := newPrefix(u.path(at)), newSum()
	defer old.close()
	err := u.save(io.TeeReader(r, io.MultiWriter(old, sum)), at, func() error {
		if old.close() {
			return nil
		}
		return u.retire(name)
	})
	if err != nil {
		return err
	}
	info, err := os.Stat(u.path(at))
	if err == nil {
		u.arrived[name] = check{Sum: sum.Sum32(), Modified: info.ModTime(), Checked: time.Now()}
	}
	return err
}

// finish makes the received files the current backup.
func (u *update) finish(ctx context.Context) (Result, error) {
	// Every listed segment must have arrived in this run, or be in the folder from an earlier one.
	res := Result{New: len(u.arrived), KeyExposed: repo.IgnoresModes(u.dir)}
	next := checks{Key: sumOf(u.files["key"]), Segments: make(map[string]check)}
	have := u.Have()
	for _, s := range u.list {
		c, arrived := u.arrived[s.Name]
		if !arrived {
			info, err := os.Stat(u.path(repo.SegmentsFolder, s.Name))
			if err != nil || info.Size() != s.Size || !slices.ContainsFunc(have, s.equal) {
				return Result{}, fmt.Errorf("segment %q is in neither the backup stream nor the folder: back up again", s.Name)
			}
			c = u.checks.Segments[s.Name]
		}
		next.Segments[s.Name] = c
		res.Segments, res.Bytes = res.Segments+1, res.Bytes+s.Size
	}

	// Segments are pruned only after the new state is in place, because the old one may need them.
	if err := u.compareStates(ctx); err != nil {
		return Result{}, err
	}
	if err := u.replaceState(); err != nil {
		return Result{}, err
	}
	if err := u.prune(ctx, &res); err != nil {
		return Result{}, err
	}
	if err := u.pruneDenylists(); err != nil {
		return Result{}, err
	}

	// The checks come first: with the old list they can only cause a segment to be copied again.
	if err := u.writeJSON(repo.BackupChecks, next); err != nil {
		return Result{}, err
	}
	if err := u.writeJSON(repo.BackupName, u.list); err != nil {
		return Result{}, err
	}

	u.mu.Lock()
	defer u.mu.Unlock()
	u.have, u.checks = u.list, next
	return res, u.verdict(res)
}

func (u *update) verdict(res Result) error {
	docs := 0
	if u.report != nil {
		docs = len(u.report.Docs)
	}
	switch err := damage(u.origin, res.Damaged, docs); {
	case err == nil:
		return nil
	case res.Lost > 0:
		return fmt.Errorf("%w; the backup is up to date, but has no good copy of %d of the blocks", err, res.Lost)
	default:
		return fmt.Errorf("%w; the backup is up to date, and keeps its earlier good copies", err)
	}
}

// replaceState puts the new state and the small files in place. The folder has no mark meanwhile, because the
// mark of one state would make the other look damaged.
func (u *update) replaceState() error {
	const mark = "state" + repo.MarkSuffix
	// Decay of the settings cannot be told from an edit, so the former ones stay beside the new.
	if old, err := os.ReadFile(u.path("config.toml")); err == nil && u.files["config.toml"] != nil && !bytes.Equal(old, u.files["config.toml"]) {
		if err := u.writeFile("config.toml.old", old); err != nil {
			return err
		}
	}

	for _, name := range []string{"blocks/VERSION", "config.toml", "version"} {
		if data, ok := u.files[name]; ok {
			if err := u.writeFile(name, data); err != nil {
				return err
			}
		}
	}

	// Each rename is synced before the next, so that a crash cannot reorder them.
	if err := errors.Join(outfile.RemoveAll(u.path(mark)), volume.SyncDir(u.dir)); err != nil {
		return err
	}
	for _, move := range [][2]string{{"state", repo.OldState}, {repo.NewState, "state"}, {repo.NewState + repo.MarkSuffix, mark}} {
		if err := outfile.Rename(u.path(move[0]), u.path(move[1])); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := volume.SyncDir(u.dir); err != nil {
			return err
		}
	}

	if u.report != nil {
		if err := u.writeJSON(repo.BackupOrigin, u.origin); err != nil {
			return err
		}
	}
	return errors.Join(repo.SettleBackup(u.dir), outfile.RemoveAll(u.path(repo.BackupReport)))
}

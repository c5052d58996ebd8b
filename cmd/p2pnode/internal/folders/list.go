package folders

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/gofrs/flock"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
)

// Files in the repo's repodir.FoldersFolder, besides the socket.
const (
	consentPrefix = "consent-" // and the digest of a Folder
	editLockName  = "edit.lock"
	runLockName   = "run.lock"
	statusName    = "status.json" // the statuses to show while no runner is running
)

const (
	// foldersMax is the number of tickets that a node can hold.
	foldersMax = 256
	// pollPause is how often a command asks for a lock, or whether a folder has stopped.
	pollPause = 50 * time.Millisecond
)

// ErrUnknown means that a path is no remembered folder.
var ErrUnknown = errors.New("it is not a remembered folder")

// A List holds the remembered folders of a repo. Any number of processes may use it without the repo lock.
type List struct{ Repo string }

// State returns the path of a derived file of the list.
func (l List) State(name string) string { return filepath.Join(l.Repo, repodir.FoldersFolder, name) }

func (l List) file() string { return filepath.Join(l.Repo, repodir.FoldersName) }

// Read returns the folders. It refuses an unknown flag, without which a folder might do harm.
func (l List) Read() (all []Folder, _ error) {
	text, err := os.ReadFile(l.file())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}

	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	err = d.Decode(&all)

	for i, f := range all {
		repeats := slices.ContainsFunc(all[:i], f.Displaces)
		if repeats || !filepath.IsAbs(f.Path) || (f.Publish == nil) == (f.Follow == nil) {
			err = cmp.Or(err, fmt.Errorf("entry %d is invalid", i+1))
		}
		_, missing := os.Stat(l.State(consentPrefix + f.digest()))
		all[i].Paused = missing != nil
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w; upgrade p2pnode, or repair or delete the file", l.file(), err)
	}
	return all, nil
}

// At returns the folders at a path, or ErrUnknown. There are two if the folder is both followed and published.
func (l List) At(path string) ([]Folder, error) {
	all, err := l.Read()
	if err != nil {
		return nil, err
	}
	for _, spell := range []func(string) (string, error){filepath.Abs, outdir.Resolve} {
		want, err := spell(path)
		found := slices.DeleteFunc(slices.Clone(all), func(f Folder) bool {
			has, _ := spell(f.Path)
			return has != want
		})
		if err == nil && len(found) > 0 {
			return found, nil
		}
	}
	return nil, fmt.Errorf("find %s: %w", path, ErrUnknown)
}

// Put stores a folder in place of the one with its ID, or with its path and role. When it returns, a runner has applied
// the change.
func (l List) Put(ctx context.Context, f Folder) error {
	return l.replace(ctx, f, []Folder{f})
}

// Remove forgets a folder. When it returns, a runner has stopped the folder.
func (l List) Remove(ctx context.Context, f Folder) error { return l.replace(ctx, f, nil) }

// Remember stores a folder after prepare has filled in its fields. An earlier record of it is paused meanwhile.
func (l List) Remember(ctx context.Context, f Folder, prepare func(*Folder) error) error {
	if err := f.Check(); err != nil {
		return err
	}
	if err := l.checkOwner(); err != nil {
		return err
	}
	all, err := l.Read()
	if err != nil {
		return err
	}

	// A folder that is remembered again keeps its ID, and so its status, if its ticket is the same.
	f.ID = rand.Text()
	if i := slices.IndexFunc(all, f.Displaces); i >= 0 {
		return l.Change(ctx, all[i], func() (Folder, error) {
			err := prepare(&f)
			if f.Ref == all[i].Ref {
				f.ID = all[i].ID
			}
			return f, err
		})
	}

	if err := prepare(&f); err != nil {
		return err
	}
	return l.Put(ctx, f)
}

// Change stops a folder, and stores the result of change in its place. After a failure the folder continues as it was.
func (l List) Change(ctx context.Context, old Folder, change func() (Folder, error)) error {
	paused := old
	paused.Paused = true
	if err := l.Put(ctx, paused); err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx)
	changed, err := change()
	if err != nil {
		return errors.Join(err, l.Put(ctx, old))
	}
	return l.Put(ctx, changed)
}

// replace removes the folders that old displaces, adds those of with, and waits for the runner.
func (l List) replace(ctx context.Context, old Folder, with []Folder) error {
	lock, err := l.lock(ctx, editLockName)
	if err != nil {
		return err
	}
	defer lock.Close()

	all, err := l.Read()
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(all, old.Displaces)
	if err := l.write(append(others, with...)); err != nil {
		return err
	}

	lock.Close() // other commands need not wait for this folder
	return l.awaitRunner(ctx, old)
}

// write stores the list. It writes the new consents before it replaces the list, and revokes the old ones afterwards,
// so a crash pauses no folder.
func (l List) write(all []Folder) error {
	if len(all) > foldersMax {
		return fmt.Errorf("remember a folder: a repo has at most %d; remove one, or use another --repo", foldersMax)
	}
	slices.SortFunc(all, func(a, b Folder) int { return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Role(), b.Role())) })

	// stale starts with all consents, and ends with those that no running folder needs.
	private := outfile.Options{Mode: 0o600}
	stale, _ := fs.Glob(os.DirFS(l.State("")), consentPrefix+"*") // the pattern is valid
	for _, f := range all {
		if f.Paused {
			continue
		}
		consent := consentPrefix + f.digest()
		if i := slices.Index(stale, consent); i >= 0 {
			stale = slices.Delete(stale, i, i+1)
			continue
		}
		if err := outfile.Write(l.State(consent), nil, private); err != nil {
			return err
		}
	}

	// An unchanged list is not written, so that pausing a folder works on a full disk too.
	text, _ := json.MarshalIndent(all, "", "\t") // these types cannot fail
	if old, _ := os.ReadFile(l.file()); !bytes.Equal(old, text) {
		if err := outfile.Write(l.file(), text, private); err != nil {
			return err
		}
	}
	return l.revoke(stale)
}

// revoke removes consents durably.
func (l List) revoke(consents []string) error {
	dir, err := os.Open(l.State(""))
	if err != nil {
		return err
	}
	defer dir.Close()
	for _, name := range consents {
		err = errors.Join(err, outfile.Remove(l.State(name)))
	}
	return errors.Join(err, outfile.SyncFolder(dir))
}

// lock waits for one of the list's locks.
func (l List) lock(ctx context.Context, name string) (*flock.Flock, error) {
	if err := l.checkOwner(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(l.State(""), 0o700); err != nil {
		return nil, err
	}
	lock := flock.New(l.State(name))
	_, err := lock.TryLockContext(ctx, pollPause)
	return lock, err
}

// checkOwner refuses another user's repo. That user, or their daemon, could choose the files that this one publishes
// and the commands that this one runs.
func (l List) checkOwner() error {
	info, err := os.Stat(l.Repo)
	if err == nil && isForeign(info) {
		return &control.Error{
			Code:    control.CodeAuth,
			Message: fmt.Sprintf("use the remembered folders of %s: it belongs to another user", l.Repo),
			Hint:    "run the command as that user, or use a repo of your own",
		}
	}
	return err
}

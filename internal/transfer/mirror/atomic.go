package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// An atomic mirror NAME is a symbolic link into a depot, a hidden folder beside it:
//
//	.NAME.p2pnode-versions-SECRET/
//		.p2pnode/    the state and the shelves, and a manifest for each version
//		work/        an ordinary mirror, which no reader sees. The node serves its files, whose paths never change.
//		7-CID/       a version: hard links to the files that work had then (snapshot.go)
//		previous     a link to the version that a rollback shows
//
// A version is complete and synced before the link turns to it, and no update changes it afterwards.

const (
	depotInfix   = "versions-"
	workName     = "work"
	previousName = "previous"
	// turnLockName is locked while a link turns or versions are removed, since a rollback comes from another process.
	turnLockName = "turn-lock"
)

// ErrNotAtomic means that a path cannot be, or is not, the link of an atomic mirror.
var ErrNotAtomic = errors.New("it is not a link that follow --atomic has made")

// ErrAtomic means that an ordinary mirror was opened at the link of an atomic one.
var ErrAtomic = errors.New("follow --atomic has made it")

// ErrNoPrevious means that an atomic mirror has no intact version to go back to.
var ErrNoPrevious = errors.New("no previous version is kept")

// A depot holds the versions of an atomic mirror. Both paths are absolute, and have no links above them.
type depot struct{ link, dir string }

func (d *depot) path(names ...string) string { return filepath.Join(d.dir, filepath.Join(names...)) }

func depotPrefix(link string) string { return besidePrefix(link) + depotInfix }

// findDepot returns the depot of a link, which may be missing. Its dir is "" if there is none.
func findDepot(link string) (*depot, error) {
	link, err := filepath.Abs(link)
	if err != nil {
		return nil, err
	}
	above, err := outdir.Resolve(filepath.Dir(link))
	if err != nil {
		return nil, err
	}

	d := &depot{link: filepath.Join(above, filepath.Base(link))}
	target, _ := os.Readlink(d.link) // without a link, a listing finds the depot
	for _, name := range append([]string{filepath.Dir(target)}, outdir.NamesIn(above, 0)...) {
		secret, hasPrefix := strings.CutPrefix(name, depotPrefix(d.link))
		if !hasPrefix || len(secret) != secretSize || name != filepath.Base(name) {
			continue
		}
		if info, err := os.Lstat(filepath.Join(above, name)); err == nil && info.IsDir() && outdir.IsOwn(info) {
			d.dir = filepath.Join(above, name)
			break
		}
	}
	return d, nil
}

// isAtomic reports whether a path is the link of an atomic mirror.
func isAtomic(link string) bool {
	d, err := findDepot(link)
	return err == nil && d.shown() != ""
}

// openDepot finds or makes the depot of a link. An empty folder gives way to the link.
func openDepot(link string) (*depot, error) {
	if runtime.GOOS == "windows" {
		return nil, fmt.Errorf("follow into %s: Windows cannot turn a link at once; leave --atomic out", link)
	}
	d, err := findDepot(link)
	if err != nil {
		return nil, err
	}
	if info, err := os.Lstat(d.link); err == nil && info.IsDir() {
		_ = os.Remove(d.link) // checkLink reports one that stays
	}
	if err := d.checkLink(); err != nil || d.dir != "" {
		return d, err
	}

	// Readers must pass through the depot. The mark keeps it out of a share of the folder above.
	d.dir = withSecret(filepath.Dir(d.link), depotPrefix(d.link))
	if err := outdir.MakeFolders(d.dir, 0o755); err != nil {
		return nil, err
	}
	err = outfile.Write(d.path(subscriptionName), []byte("{}"), outfile.Options{Mode: 0o600})
	if err = cmp.Or(err, d.checkVolume()); err != nil {
		return nil, errors.Join(err, os.RemoveAll(d.dir))
	}
	return d, nil
}

// checkVolume fails before the first download if the volume lacks either kind of link.
func (d *depot) checkVolume() error {
	hard, soft := d.path("hard"), d.path("soft")
	defer os.Remove(hard)
	defer os.Remove(soft)
	if err := cmp.Or(os.Link(d.path(subscriptionName), hard), os.Symlink(workName, soft)); err != nil {
		return fmt.Errorf("follow into %s: %w; --atomic needs a disk with hard and symbolic links", d.link, err)
	}
	return nil
}

// checkLink fails if the link's path is taken by something that the mirror may not replace.
func (d *depot) checkLink() error {
	if _, err := os.Lstat(d.link); errors.Is(err, fs.ErrNotExist) || d.shown() != "" {
		return nil
	}
	return fmt.Errorf("follow into %s: %w", d.link, ErrNotAtomic)
}

// shown returns the name of the version that the link leads to, or "".
func (d *depot) shown() string {
	target, err := os.Readlink(d.link)
	if err != nil || d.dir == "" || filepath.Dir(target) != filepath.Base(d.dir) {
		return ""
	}
	return filepath.Base(target)
}

func (d *depot) previous() string {
	name, _ := os.Readlink(d.path(previousName)) // "" without one
	return name
}

// parseVersion splits the name of a version. The number is 0 for any other name.
func parseVersion(name string) (number int, root string) {
	digits, root, _ := strings.Cut(name, "-")
	number, _ = strconv.Atoi(digits)
	return number, root
}

func numberOf(name string) int {
	number, _ := parseVersion(name)
	return number
}

func rootOf(name string) string {
	_, root := parseVersion(name)
	return root
}

// versions returns the names of the versions, newest first. It includes those that are half made or half removed.
func (d *depot) versions() []string {
	names := slices.DeleteFunc(outdir.NamesIn(d.dir, 0), func(name string) bool { return numberOf(name) == 0 })
	slices.SortFunc(names, func(a, b string) int { return numberOf(b) - numberOf(a) })
	return names
}

// lock waits for the turn lock.
func (d *depot) lock() (unlock func() error, _ error) {
	lock := flock.New(d.path(StateName, turnLockName))
	return lock.Close, lock.Lock()
}

// turn shows a version, and makes the one before the previous, unless both have the same content. It needs the turn lock.
func (d *depot) turn(to string) error {
	if err := d.checkLink(); err != nil {
		return err
	}
	if from := d.shown(); from != "" {
		_ = os.Chtimes(d.manifestOf(from), time.Time{}, time.Now()) // else its readers get less time; see prune
		if rootOf(from) != rootOf(to) {
			if err := d.setLink(d.path(previousName), from); err != nil {
				return err
			}
		}
	}
	return d.setLink(d.link, filepath.Join(filepath.Base(d.dir), to))
}

// setLink durably replaces a link in one step.
func (d *depot) setLink(link, target string) error {
	next := d.path(StateName, "next-link")
	_ = os.Remove(next) // of a killed attempt
	if err := os.Symlink(target, next); err != nil {
		return err
	}
	if err := os.Rename(next, link); err != nil {
		return err
	}
	return outfile.SyncDir(filepath.Dir(link))
}

// Rollback turns the link of an atomic mirror to its previous version, and returns the CIDs of both. A second call undoes
// it. The mirror may be open in another process, and leaves the link alone until it gets another version.
func Rollback(link string) (from, to string, _ error) {
	d, err := findDepot(link)
	if err != nil {
		return "", "", err
	}
	if d.shown() == "" {
		return "", "", fmt.Errorf("roll back %s: %w", link, ErrNotAtomic)
	}
	unlock, err := d.lock()
	if err != nil {
		return "", "", err
	}
	defer unlock()

	shown, previous := d.shown(), d.previous()
	if previous == "" || previous == shown {
		return "", "", fmt.Errorf("roll back %s: %w", link, ErrNoPrevious)
	}
	if err := d.checkIntact(previous); err != nil {
		return "", "", fmt.Errorf("roll back %s: %w: %w", link, ErrNoPrevious, err)
	}
	return rootOf(shown), rootOf(previous), d.turn(previous)
}

// MoveAtomic gives a closed atomic mirror another path on its disk. The user may have renamed the link already, and an
// interrupted call can be repeated.
func MoveAtomic(from, to string) error {
	old, oldErr := findDepot(from)
	d, err := findDepot(to)
	if err := cmp.Or(oldErr, err); err != nil || old.link == d.link {
		return err
	}

	// Either link still names the version, even if it leads nowhere by now.
	isOurs := func(target string) bool { return strings.HasPrefix(target, depotPrefix(old.link)) }
	atOld, _ := os.Readlink(old.link)
	atNew, _ := os.Readlink(d.link)
	if err := d.checkLink(); err != nil && !isOurs(atNew) {
		return err
	}

	if old.dir != "" {
		if d.dir != "" {
			return fmt.Errorf("move %s: %s has versions of its own; delete %s, or choose another path", from, to, d.dir)
		}
		d.dir = withSecret(filepath.Dir(d.link), depotPrefix(d.link))
		if err := os.Rename(old.dir, d.dir); err != nil {
			return err
		}
	}
	if target := cmp.Or(atNew, atOld); d.dir != "" && isOurs(target) {
		if err := d.setLink(d.link, filepath.Join(filepath.Base(d.dir), filepath.Base(target))); err != nil {
			return err
		}
	}
	if isOurs(atOld) {
		return os.Remove(old.link)
	}
	return nil
}

// RolledBack returns the CID of the earlier version that an atomic mirror shows in place of its newest, or "".
func (m *Mirror) RolledBack() string {
	if m.depot == nil {
		return ""
	}
	shown := m.depot.shown() // after a kill it may be later than the index says
	if numberOf(shown) >= numberOf(m.index.Snapshot) || rootOf(shown) == rootOf(m.index.Snapshot) {
		return ""
	}
	return rootOf(shown)
}

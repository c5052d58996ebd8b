package mirror

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/fsio/mount"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// A web server may serve the mirror, so the shelves lie where no visitor can name them. The first of these applies:
//
//	Options.State            which lies outside the mirror
//	.NAME.p2pnode-SECRET     beside the mirror NAME, if a rename reaches that. The server's root may be further up.
//	.p2pnode/shelves-SECRET  inside it
//
// No file holds the secret, since that file could be served: a listing finds the folder. It is made for its first file.

const (
	insidePrefix = "shelves-"
	// secretSize is in letters of base32.
	secretSize = 26
	// namedSizeMax is the longest name of a mirror, in bytes, that fits into the name of its shelves.
	namedSizeMax = 100
)

func besidePrefix(dir string) string {
	name := filepath.Base(dir)
	if len(name) > namedSizeMax {
		name = fmt.Sprintf("%.16x", sha256.Sum256([]byte(name)))
	}
	return "." + name + StateName + "-"
}

func withSecret(dir, prefix string) string {
	return filepath.Join(dir, prefix+rand.Text()[:secretSize])
}

// Kept returns the path of the folder for the user's edits, which may not exist.
func (m *Mirror) Kept() string { return m.shelf(keptName) }

func (m *Mirror) shelf(name string) string { return filepath.Join(m.shelves, name) }

// isOwnFolder reports whether a path is a folder of the mirror's user. A link, or another user's folder, would be a trap.
func (m *Mirror) isOwnFolder(name string) bool {
	info, err := os.Lstat(name)
	state, stateErr := os.Lstat(m.state)
	return err == nil && stateErr == nil && info.IsDir() && outdir.SameOwner(info, state)
}

// findSecret returns the folders in dir that withSecret has named.
func (m *Mirror) findSecret(dir, prefix string) (found []string) {
	for _, name := range outdir.NamesIn(dir, 0) {
		if strings.HasPrefix(name, prefix) && len(name) == len(prefix)+secretSize && m.isOwnFolder(filepath.Join(dir, name)) {
			found = append(found, filepath.Join(dir, name))
		}
	}
	slices.Sort(found)
	return found
}

// reachesBeside reports whether a rename leads from the mirror to the folder above, and a listing finds the file there.
func (m *Mirror) reachesBeside() bool {
	above := filepath.Dir(m.dir)
	_, err := outdir.ReadNames(above, 1)
	return err == nil && above != m.dir && !mount.IsPoint(m.dir)
}

// placeShelves chooses the folder of the shelves, and moves those of earlier runs there.
func (m *Mirror) placeShelves() error {
	above := filepath.Dir(m.dir)
	inside, beside := m.findSecret(m.state, insidePrefix), m.findSecret(above, besidePrefix(m.dir))
	switch {
	case m.isApart():
		m.shelves = m.state
	case len(inside) > 0:
		m.shelves = inside[0]
	case !m.reachesBeside():
		m.shelves = withSecret(m.state, insidePrefix)
	case len(beside) > 0:
		m.shelves = beside[0]
	default:
		m.shelves = withSecret(above, besidePrefix(m.dir))
	}

	// The shelves follow a mirror that was renamed, but not a copy.
	earlier := slices.Concat(inside, beside)
	if was := m.index.Beside; was != "" && was != m.dir {
		if _, stays := SubscriptionIn(filepath.Join(was, StateName)); !stays {
			earlier = append(earlier, m.findSecret(filepath.Dir(was), besidePrefix(was))...)
		}
	}
	m.index.Beside = m.dir
	for _, from := range earlier {
		if from != m.shelves && m.gather(from) == nil { // those on another disk stay there
			_ = os.Remove(filepath.Join(from, subscriptionName))
			_ = os.Remove(from) // only if it is empty
		}
	}
	if m.isApart() {
		return nil
	}

	// Up to release 0.6 the shelves were in the state folder itself. On a full disk they stay in use there for this run, so
	// that the trash can be emptied.
	err := m.gather(m.state)
	if errno.Is(err, errno.DiskFull) {
		m.shelves = m.state
	} else if err != nil {
		return fmt.Errorf("move the trash and the kept files out of %s: %w; move them yourself", m.state, err)
	}
	return nil
}

// makeShelves makes the folder of the shelves if it is missing: inside the mirror, if it cannot be made beside it.
func (m *Mirror) makeShelves() error {
	if m.isOwnFolder(m.shelves) {
		return nil
	}
	if m.isApart() {
		return fmt.Errorf("update %s: %w", m.dir, ErrGone)
	}

	if !outdir.Within(m.shelves, m.dir) && m.makeBeside() == nil {
		return nil
	}
	m.shelves = withSecret(m.state, insidePrefix)
	return os.Mkdir(m.shelves, 0o700)
}

// makeBeside marks the new folder as a state folder, so that a share of the folder above leaves it out.
func (m *Mirror) makeBeside() error {
	if err := os.Mkdir(m.shelves, 0o700); err != nil {
		return err
	}
	err := outfile.Write(m.shelf(subscriptionName), []byte("{}"), outfile.Options{Mode: 0o600})
	if err != nil {
		_ = os.Remove(m.shelves) // an empty folder does no harm
	}
	return err
}

// gather moves the shelves in another folder to the mirror's. Each step is one rename, so the next run completes it.
func (m *Mirror) gather(from string) error {
	var c outdir.Cursor
	if err := c.Start(from); err != nil {
		return err
	}
	defer c.Close()

	for _, shelf := range []string{keptName, trashName} {
		for _, box := range outdir.NamesIn(filepath.Join(from, shelf), 0) {
			p, err := c.Seek(shelf + "/" + box)
			if err != nil {
				return err
			}
			to, err := m.put(p, shelf+"/"+box, "")
			if err = cmp.Or(err, m.syncWay(to)); err != nil {
				return err
			}
		}
	}

	c.Close() // first, for Windows
	for _, shelf := range []string{keptName, trashName} {
		if err := os.Remove(filepath.Join(from, shelf)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

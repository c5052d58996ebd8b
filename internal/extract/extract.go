// Package extract writes a fetched file or tree to disk, safe from path traversal. To takes tar entries; Assemble has
// a node write the leaves into files that it then moves to their names.
//
// Invariant: no name or symbolic link, in the tree or on disk, causes a write outside the target, because every
// folder is opened as its own os.Root. A file gets its final name only when it is complete and
// synced.
package extract

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/outfile"
)

// entriesMax bounds what one extraction writes: a small DAG can name billions of files.
const entriesMax = 10_000_000

// Options say how a tree is written.
type Options struct {
	// Name is what a single file is called when the target is an existing folder.
	Name string
	// Symlinks makes the links that stay inside the target. By default all are skipped.
	Symlinks bool
	// Progress, unless nil, gets a copy of the bytes of every file.
	Progress io.Writer
	// Keep, unless nil, reports whether an existing file or link must not be replaced. It does not
	// apply to a device, pipe or link that is itself the target of a single file.
	Keep func(fs.FileInfo) bool
	// Ref names the content for Assemble, which resumes the download of an equal Ref.
	Ref string
	// Staging, unless nil, is called by Assemble with the absolute path of its folder of unfinished files,
	// before it writes there.
	Staging func(path string)
}

// To writes tree to out. A file replaces a file; a folder is merged into a folder. An out that
// ends in a slash is a folder in either case, and is made with its parents.
func To(out string, tree Archive, o Options) (Result, error) {
	done, err := newExtraction(tree, o).run(out, o.Name)
	return done, explainTarget(out, err)
}

func newExtraction(tree Archive, o Options) *extraction {
	return &extraction{tree: tree, progress: cmp.Or(o.Progress, io.Discard), symlinks: o.Symlinks, keep: o.Keep,
		spellingOf: spellingOf, probe: refusesSample, symlink: (*os.Root).Symlink,
		buf: make([]byte, copySize), umask: outfile.Umask(), commits: newCommits()}
}

// extraction is the state of one call of To.
type extraction struct {
	tree     Archive
	progress io.Writer
	symlinks bool
	keep     func(fs.FileInfo) bool

	folders []folder // from the root to the current one
	umask   fs.FileMode
	entries int
	omitted string // the last entry that was left out, with a slash
	// spellingOf asks a folder which names it takes for one.
	spellingOf func(*os.Root) (spelling, error)
	// probe is refusesSample, and symlink os.Root.Symlink, outside tests.
	probe   func(*os.Root, string) bool
	symlink func(dir *os.Root, target, name string) error
	buf     []byte
	staged  *staged // the tree of Assemble; or nil
	commits commits

	// done is guarded by commits.mu as far as commits change it: Files, Bytes, Kept and Exposed.
	done Result
}

// Archive is a tree in depth-first order, root first. Its names come from strangers.
// Only io.EOF itself ends the tree or an entry.
type Archive interface {
	Next() (*tar.Header, error)
	io.Reader
}

// Result is what a get has written.
type Result struct {
	Out     string `json:"out"`
	Files   int    `json:"files"`
	Bytes   int64  `json:"bytes"`
	Skipped int    `json:"skipped_links,omitempty"`
	Parts   int    `json:"skipped_parts,omitempty"` // files that another get had not finished
	// LeftOut are entries whose names are one with those of others, where they should go.
	LeftOut []string `json:"left_out,omitempty"`
	// Kept are entries that were not written because a different file of their name had to stay.
	Kept []string `json:"kept,omitempty"`
	// Renamed are entries whose names the file system refuses.
	Renamed []Renamed `json:"renamed,omitempty"`
	// Unlinked are those of the skipped links that the file system cannot hold.
	Unlinked []string `json:"unsupported_links,omitempty"`
	// Exposed counts files that were private to their owner, and that the file system opens to others.
	Exposed int `json:"exposed,omitempty"`
	// InPlace is set, after an error too, if a single file was written into an existing file or device.
	InPlace bool `json:"-"`
}

// run extracts to out, or into out under base if that is a folder and the tree
// is a file.
func (x *extraction) run(out, base string) (Result, error) {
	h, err := x.tree.Next()
	if err == io.EOF {
		return x.done, errors.New("extract: no entry was received")
	}
	if err != nil {
		return x.done, err
	}
	if h.Typeflag == tar.TypeDir {
		err = x.folder(h, out)
		return x.done, err
	}
	inside, err := x.placeFile(out, base)
	if err == nil {
		err = x.alone(h, inside)
	}
	if err != nil {
		return x.done, err
	}
	return x.done, x.end()
}

// end checks that a tree ends after its single file.
func (x *extraction) end() error {
	if _, err := x.tree.Next(); err != io.EOF {
		return cmp.Or(err, errors.New("extract: more than one file was received"))
	}
	return nil
}

// next returns the header of the next entry below the root.
func (x *extraction) next() (*tar.Header, error) {
	if x.entries++; x.entries > entriesMax {
		return nil, fmt.Errorf("extract: more than %d entries", entriesMax)
	}
	return x.tree.Next()
}

// alone extracts what is no folder, with h as its header, to x.done.Out. If that is inside a
// folder that the user named, its name may be a stranger's: a link or device there is not written through.
func (x *extraction) alone(h *tar.Header, inside bool) error {
	if info, err := os.Lstat(x.done.Out); h.Typeflag == tar.TypeReg && (!inside || err != nil || info.Mode().IsRegular()) {
		return x.loneFile(h)
	}
	if h.Typeflag == tar.TypeSymlink && !x.symlinks {
		return &LinkError{Path: x.done.Out, Target: h.Linkname}
	}
	root, err := os.OpenRoot(filepath.Dir(x.done.Out))
	if err != nil {
		return err
	}
	x.push("", "", root, nil)
	return errors.Join(x.one(h, filepath.Base(x.done.Out)), x.makeLinks(0), x.leave())
}

// all extracts the entries below the root.
func (x *extraction) all() error {
	for {
		h, err := x.next()
		if err == io.EOF {
			return x.makeLinks(0)
		}
		if err != nil {
			return err
		}
		if err := x.entry(h); err != nil {
			return err
		}
	}
}

func (x *extraction) entry(h *tar.Header) error {
	if path.IsAbs(h.Name) {
		return &NameError{Path: h.Name, What: "absolute path"}
	}
	if x.omitted != "" && strings.HasPrefix(h.Name, x.omitted) {
		return nil // depth first: all that is in a folder comes right behind it
	}
	parent, name := path.Split(strings.TrimSuffix(h.Name, "/"))
	if err := x.enter(strings.TrimSuffix(parent, "/")); err != nil {
		return err
	}
	if h.Typeflag == tar.TypeReg && outfile.IsTemp(name) || outfile.IsStage(name) {
		x.done.Parts++
		x.omitted = strings.TrimSuffix(h.Name, "/") + "/"
		return nil
	}
	if err := checkEntry(name); err != nil {
		return &NameError{Path: h.Name, What: err.Error()}
	}
	name, err := x.nameOnDisk(strings.TrimSuffix(h.Name, "/"), name)
	if err != nil {
		return err
	}
	if name == "" {
		x.done.LeftOut = append(x.done.LeftOut, strings.TrimSuffix(h.Name, "/"))
		x.omitted = strings.TrimSuffix(h.Name, "/") + "/"
		return nil
	}
	if h.Typeflag == tar.TypeDir {
		return x.mkdir(h, name)
	}
	return x.one(h, name)
}

// one extracts what is not a folder.
func (x *extraction) one(h *tar.Header, name string) error {
	switch h.Typeflag {
	case tar.TypeReg:
		return x.file(h, name)
	case tar.TypeSymlink:
		top := &x.folders[len(x.folders)-1]
		if !x.symlinks || !staysInside(path.Join(top.path, name), h.Linkname) {
			x.done.Skipped++
			return nil
		}
		top.links = append(top.links, link{name, h.Linkname})
		return nil
	default:
		return fmt.Errorf("extract %s: unsupported entry type %q", h.Name, h.Typeflag)
	}
}

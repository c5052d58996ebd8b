//go:build campaign && linux

package habits

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/node"
)

// A history is what a repo should show: the acknowledged pins, and the last value of its document. Each write is unique
// in its world, so two histories that have parted never look alike.
type history struct {
	pins  []string // sorted
	title string
}

func (h history) with(pin string) history {
	h.pins = slices.Sorted(slices.Values(append(slices.Clone(h.pins), pin)))
	return h
}

func (h history) without(pin string) history {
	h.pins = slices.DeleteFunc(slices.Clone(h.pins), func(p string) bool { return p == pin })
	return h
}

func (h history) equal(other history) bool {
	return slices.Equal(h.pins, other.pins) && h.title == other.title
}

// A repo is a folder, and what its operator knows about it.
type repo struct {
	dir     string
	want    history
	writer  release          // has opened it last
	daemon  *process.Process // nil while none runs
	runs    release          // the daemon's
	outside []string         // its folders that are links or mount points
	claimed bool             // it was opened since the last link was made
	// ambiguous repos may be refused. They are copies of a running repo, whose files need not belong together.
	ambiguous bool

	checked string // the files' stamp at the last check
}

// errIncomplete is the finding that a repo opens, but lacks blocks of its pins.
var errIncomplete = errors.New("verify reports missing or corrupt blocks")

// verify checks a repo whose files have changed. It opens a copy, since that would migrate and repair the repo itself.
func (w *world) verify(r *repo) {
	if r.daemon != nil {
		return // it is checked when it has stopped
	}
	stamp := w.stamp(r.dir, ".")
	if stamp == r.checked {
		return
	}
	r.checked = stamp

	got, err := w.observe(r.dir)
	switch {
	case err == nil && got.equal(r.want):
		w.tally.add("check: shows its history")
	case err == nil:
		w.Fatalf("%s shows %v, want %v", r.dir, got, r.want)
	case r.ambiguous && errors.Is(err, badgerdb.ErrDamaged):
		w.tally.add("check: refuses an ambiguous copy")
		w.tell("it is refused: %v", err)
		w.followAdvice(r)
	default:
		w.Fatalf("%s does not show its history: %v", r.dir, err)
	}
}

// observe returns the history in a copy of a repo, and checks that a refusal changes none of its data.
func (w *world) observe(dir string) (history, error) {
	probe := w.newPath(w.aside, "probe")
	w.copyFiles(dir, probe)
	defer func() { must.Succeed(w.T, os.RemoveAll(probe)) }()
	before := w.stamp(probe, "state", "state.mark", "blocks/segments")

	n, err := node.Open(w.Context(), node.Options{Repo: probe, Offline: true})
	if err != nil {
		if w.stamp(probe, "state", "state.mark", "blocks/segments") != before {
			w.Errorf("the repo is refused, and has changed: %v", err)
		}
		return history{}, err
	}
	h, err := read(w.Context(), n)
	return h, errors.Join(err, n.Close())
}

func read(ctx context.Context, n *node.Node) (h history, err error) {
	for pin, err := range n.Pins(ctx) {
		if err != nil {
			return h, err
		}
		h = h.with(pin.Cid.String())
	}
	result, err := n.Verify(ctx, node.VerifyOptions{})
	if err != nil {
		return h, err
	}
	if result.Missing > 0 || result.Corrupt > 0 {
		return h, fmt.Errorf("%w: %+v", errIncomplete, result)
	}

	docs, err := n.Docs()
	if err != nil {
		return h, err
	}
	notes, err := docs.Open(ctx, "notes")
	if err != nil {
		return h, err
	}
	title, _, err := notes.Get(ctx, "title")
	h.title, _ = title.(string)
	return h, err
}

// followAdvice tries to restore a refused copy, which must not pass off another history as complete.
func (w *world) followAdvice(r *repo) {
	restored := w.newPath(w.aside, "restored")
	if _, err := w.run(w.current().byUser(), restored, "", "restore", r.dir); err == nil {
		got, err := w.observe(restored)
		if err == nil && got.title != r.want.title {
			w.Fatalf("restore succeeds with the title %q, want %q", got.title, r.want.title)
		}
	}
	w.drop(r)
}

// drop ends the use of a repo.
func (w *world) drop(r *repo) {
	if r.daemon != nil {
		r.endDaemon(syscall.SIGKILL)
	}
	w.repos = slices.DeleteFunc(w.repos, func(other *repo) bool { return other == r })
}

// walk visits the regular files at or below a path, also through links.
func (w *world) walk(path string, visit func(path string, info fs.FileInfo)) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	must.Succeed(w.T, err)
	if info.Mode().IsRegular() {
		visit(path, info)
	}
	if !info.IsDir() {
		return
	}

	entries, err := os.ReadDir(path)
	must.Succeed(w.T, err)
	for _, e := range entries {
		w.walk(filepath.Join(path, e.Name()), visit)
	}
}

// stamp hashes the names, sizes and times of some of a repo's files.
func (w *world) stamp(dir string, names ...string) string {
	h := sha256.New()
	for _, name := range names {
		w.walk(filepath.Join(dir, name), func(path string, info fs.FileInfo) {
			fmt.Fprintln(h, path, info.Size(), info.ModTime().UnixNano())
		})
	}
	return string(h.Sum(nil))
}

// copyFiles copies a stopped repo into a new folder, without its links and its ballasts.
func (w *world) copyFiles(from, to string) {
	w.walk(from, func(path string, info fs.FileInfo) {
		if info.Name() == "ballast" {
			return
		}
		target := filepath.Join(to, strings.TrimPrefix(path, from))
		must.Succeed(w.T, os.MkdirAll(filepath.Dir(target), 0o700))
		must.Succeed(w.T, copySparse(path, target, info))
	})
}

// copySparse copies a file up to its final hole, of which badger's logs have megabytes, and keeps its time.
func copySparse(from, to string, info fs.FileInfo) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	var end int64
	for {
		start, err := in.Seek(end, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			break
		}
		if err == nil {
			end, err = in.Seek(start, unix.SEEK_HOLE)
		}
		if err != nil {
			return err
		}
	}

	data := make([]byte, end)
	if _, err := in.ReadAt(data, 0); err != nil {
		return err
	}
	return errors.Join(os.WriteFile(to, data, 0o600), os.Truncate(to, info.Size()), os.Chtimes(to, info.ModTime(), info.ModTime()))
}

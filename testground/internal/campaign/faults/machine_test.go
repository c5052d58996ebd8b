//go:build campaign && linux && (amd64 || arm64)

package faults

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// A machine has every file that its program writes in its working folder.
type machine struct{ process.Machine }

func newMachine(t *testing.T, binary string) machine {
	return machine{process.Machine{T: t, Program: []string{binary}, Dir: scratch(t), Env: environment, Patience: *timeoutFlag}}
}

func environment(dir string) []string {
	return []string{
		"P2PNODE_REPO=" + filepath.Join(dir, "repo"), "HOME=" + dir, "XDG_CACHE_HOME=" + filepath.Join(dir, "cache"), "TMPDIR=" + dir,
		"P2PNODE_NETWORK=faults", "P2PNODE_MDNS=false", "P2PNODE_LISTEN=/ip4/127.0.0.1/tcp/0",
		"P2PNODE_GATEWAY=127.0.0.1:0", "P2PNODE_GATEWAY_MODE=pinned",
		"GOMAXPROCS=1", // saves a third of the time, and the order of calls varies less
	}
}

// A snapshot is a folder in memory. It keeps the times of files, by which the derived indexes recognise their state.
type snapshot []entry

type entry struct {
	name string
	info fs.FileInfo
	data []byte // without a final hole
}

func (s snapshot) digest() string {
	h := sha256.New()
	for _, e := range s {
		fmt.Fprintln(h, e.name, e.info.Size(), len(e.data))
		h.Write(e.data)
	}
	return string(h.Sum(nil))
}

// save returns the files and folders below a name, which may be missing.
func (m machine) save(name string) snapshot {
	m.Helper()
	var s snapshot
	err := fs.WalkDir(os.DirFS(m.Dir), name, func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		e := entry{name: name}
		e.info, err = d.Info()
		if err == nil && d.Type().IsRegular() {
			e.data, err = readSparse(m.Path(name))
		}
		if d.IsDir() || d.Type().IsRegular() {
			s = append(s, e)
		}
		return err
	})
	if len(s) > 0 || !errors.Is(err, fs.ErrNotExist) {
		must.Succeed(m.T, err)
	}
	return s
}

// savePlace is save for a place, to which a follower's kept files belong although they lie beside it.
func (m machine) savePlace(place string) snapshot {
	m.Helper()
	s := m.save(place)
	for _, beside := range must.Get(fs.Glob(os.DirFS(m.Dir), "."+place+".p2pnode-*/kept")) {
		s = append(s, m.save(beside)...)
	}
	return s
}

// readSparse reads a file up to its final hole. The ballast and the databases' logs have megabytes of those.
func readSparse(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var end int64
	for {
		start, err := f.Seek(end, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return io.ReadAll(io.NewSectionReader(f, 0, end))
		}
		if err == nil {
			end, err = f.Seek(start, unix.SEEK_HOLE)
		}
		if err != nil {
			return nil, err
		}
	}
}

// load replaces all files of the machine.
func (m machine) load(s snapshot) {
	m.Helper()
	must.Succeed(m.T, errors.Join(os.RemoveAll(m.Dir), os.Mkdir(m.Dir, 0o700)))
	for _, e := range s {
		path := m.Path(e.name)
		if e.info.IsDir() {
			must.Succeed(m.T, os.Mkdir(path, e.info.Mode()))
			continue
		}
		must.Succeed(m.T, os.WriteFile(path, e.data, e.info.Mode()))
		must.Succeed(m.T, os.Truncate(path, e.info.Size()))
		must.Succeed(m.T, os.Chtimes(path, e.info.ModTime(), e.info.ModTime()))
	}
}

func (m machine) remove() { must.Succeed(m.T, os.RemoveAll(m.Dir)) }

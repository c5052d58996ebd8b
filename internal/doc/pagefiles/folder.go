package pagefiles

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// WriteFolder writes an export to a new folder, which only this user can read. The folder appears once all of it is on
// disk, so none is ever taken for a whole export by mistake.
func WriteFolder(dir string, files Files) (Manifest, error) {
	dir = filepath.Clean(dir)
	if _, err := os.Lstat(dir); err == nil {
		return Manifest{}, fmt.Errorf("export to %s: %w; name a new folder", dir, fs.ErrExist)
	}
	stage, err := os.MkdirTemp(filepath.Dir(dir), ".p2pnode-export-")
	if err != nil {
		return Manifest{}, fmt.Errorf("export to %s: %w", dir, err)
	}

	manifest, err := writeStage(stage, files)
	if err == nil {
		err = os.Rename(stage, dir)
	}
	if err != nil {
		return Manifest{}, errors.Join(err, os.RemoveAll(stage))
	}
	return manifest, outfile.SyncDir(filepath.Dir(dir))
}

func writeStage(stage string, files Files) (Manifest, error) {
	root, err := os.OpenRoot(stage)
	if err != nil {
		return Manifest{}, err
	}
	defer root.Close()

	folders := map[string]bool{".": true}
	for f, err := range files {
		if err != nil {
			return Manifest{}, err
		}
		folders[path.Dir(f.Path)] = true
		if err := writeFile(root, f); err != nil {
			return Manifest{}, fmt.Errorf("export %s: %w", f.Path, err)
		}
	}

	for folder := range folders {
		if err := outfile.SyncDir(filepath.Join(stage, folder)); err != nil {
			return Manifest{}, err
		}
	}
	return readManifest(root)
}

func writeFile(root *os.Root, f File) error {
	if err := root.MkdirAll(path.Dir(f.Path), 0o777); err != nil {
		return err
	}
	out, err := root.OpenFile(f.Path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, f.Content)
	return cmp.Or(err, outfile.Sync(out), out.Close())
}

// ReadFolder yields the manifest in a folder, and the files that it names. Neither a path nor a link leads out of the
// folder, so a stranger's export cannot put this user's other files into a workspace.
func ReadFolder(dir string) Files {
	return filesOf(func(send func(File) error) error {
		root, err := os.OpenRoot(dir)
		if err != nil {
			return err
		}
		defer root.Close()
		manifest, err := readManifest(root)
		if err != nil {
			return err
		}

		paths := slices.AppendSeq([]string{manifestPath}, maps.Values(manifest.Attachments))
		for _, p := range manifest.Pages {
			paths = append(paths, p.File)
		}
		slices.Sort(paths)
		for _, name := range slices.Compact(paths) {
			if err := sendFile(root, name, send); err != nil {
				return err
			}
		}
		return nil
	})
}

func readManifest(root *os.Root) (manifest Manifest, err error) {
	err = sendFile(root, manifestPath, func(f File) error {
		data, err := readJSON(f, jsonSizeMax)
		if err != nil {
			return err
		}
		manifest, err = parseManifest(data)
		return err
	})
	return manifest, err
}

func sendFile(root *os.Root, name string, send func(File) error) error {
	info, err := root.Stat(name) // opening a pipe would wait for its writer
	if err != nil {
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%w: %s is not a file", ErrMalformed, name)
	}

	in, err := root.Open(name)
	if err != nil {
		return err
	}
	defer in.Close()
	return send(File{name, info.Size(), in})
}

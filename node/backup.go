package node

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
	"path/filepath"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/blockstore/disk/volume"
	"github.com/p2pnode/p2pnode/internal/ctxio"
	"github.com/p2pnode/p2pnode/internal/repo"
)

// ErrNoFolder means that a node has no repo that could be copied.
var ErrNoFolder = errors.New("the node keeps nothing on a disk of its own")

// SavedSegment is a file of blocks as a backup has it.
type SavedSegment struct {
	Name     string    `json:"name"`
	Size     int64     `json:"size"`     // bytes
	Modified time.Time `json:"modified"` // in the repo
}

// Backup writes a copy of the repo to w as a tar, while the node goes on: all blocks, and pins, documents and settings
// as they are at one moment. What comes out of it is a repo. Segments that there are already, in a backup that was
// made before, are left out.
//
// The order lets a BackupFolder have a whole backup at any time. Nothing is compacted meanwhile.
func (n *Node) Backup(ctx context.Context, w io.Writer, have []SavedSegment) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return fmt.Errorf("back up: %w", err)
	}
	defer call.End(&err)
	state, ok := n.state.(*repo.State)
	if n.disk == nil || !ok {
		return fmt.Errorf("back up: %w", ErrNoFolder)
	}
	err = n.disk.Freeze(ctx, func() error {
		size, err := volume.Taken(filepath.Join(n.dir, "state"))
		if err != nil {
			return err
		}
		scratch, err := volume.Scratch("p2pnode-backup-*", size+repo.StateTableSize)
		if err != nil {
			return err
		}
		defer os.RemoveAll(scratch)
		if err := state.CopyTo(ctx, scratch); err != nil {
			return err
		}
		// Now, so that all that the copied pins need is there.
		segments, err := n.disk.Segments()
		if err != nil {
			return err
		}
		return writeBackup(ctx, tar.NewWriter(ctxio.Writer(ctx, w)), n.dir, scratch, segments, have)
	})
	if err != nil {
		return fmt.Errorf("back up: %w", err)
	}
	return nil
}

// writeBackup writes the files of the repo in dir, with the state that is in another folder.
func writeBackup(ctx context.Context, w *tar.Writer, dir, state string, segments []disk.Segment, have []SavedSegment) error {
	list := make([]SavedSegment, len(segments))
	for i, s := range segments {
		list[i] = SavedSegment{filepath.Base(s.Path), s.Size, s.Modified.UTC()}
	}
	text, err := json.MarshalIndent(list, "", " ")
	if err != nil {
		return err
	}
	if err := writeEntry(w, repo.BackupName, int64(len(text)), bytes.NewReader(text)); err != nil {
		return err
	}
	// The key comes first, so that the backup of another repo is recognised before it is overwritten.
	if err := copyEntry(w, "key", filepath.Join(dir, "key"), -1); err != nil {
		return err
	}
	for i, s := range segments {
		if slices.ContainsFunc(have, func(h SavedSegment) bool {
			return h.Name == list[i].Name && h.Size == s.Size && h.Modified.Equal(s.Modified)
		}) {
			continue
		}
		if err := errors.Join(ctx.Err(), copyEntry(w, repo.SegmentsFolder+"/"+list[i].Name, s.Path, s.Size)); err != nil {
			return err
		}
	}
	files, err := os.ReadDir(state)
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := copyEntry(w, "state/"+f.Name(), filepath.Join(state, f.Name()), -1); err != nil {
			return err
		}
	}
	// The version is last: what has it has everything.
	for _, name := range []string{"blocks/VERSION", "config.toml", "version"} {
		err := copyEntry(w, name, filepath.Join(dir, filepath.FromSlash(name)), -1)
		if err != nil && !(name == "config.toml" && errors.Is(err, fs.ErrNotExist)) {
			return err
		}
	}
	return w.Close()
}

// copyEntry writes the first bytes of a file; all if size is below 0.
func copyEntry(w *tar.Writer, name, from string, size int64) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	if size < 0 {
		info, err := f.Stat()
		if err != nil {
			return err
		}
		size = info.Size()
	}
	return writeEntry(w, name, size, f)
}

func writeEntry(w *tar.Writer, name string, size int64, r io.Reader) error {
	if err := w.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Size: size, Mode: 0o600, ModTime: time.Now().Truncate(time.Second)}); err != nil {
		return err
	}
	_, err := io.CopyN(w, r, size)
	return err
}

// Package inbox keeps a folder to which strangers add files, one at a time and in any order. A file arrives as a part,
// which is an unfinished file in a hidden stage, and is then renamed to a free name. Read inbox.go first, and then
// deliver.go. The receipts (receipts.go) let a sender repeat an upload without doubling the file.
//
// Invariant: an inbox only ever creates. A file or folder whose name is taken gets a number, and no folder with the
// user's files is entered. A delivered file is complete and durable.
package inbox

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/p2pnode/p2pnode/internal/fsio/mount"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

// PartSuffix ends the name of an unfinished file in the stage of an inbox.
const PartSuffix = ".part"

// oldDeliverySuffix ends the name of a note that stands for a receipt: release 0.4.0 has delivered that part.
const oldDeliverySuffix = ".delivered"

// reserveMax is the free space that an inbox leaves, in bytes. A small volume keeps a twentieth of its size.
const reserveMax = 1 << 30

var errTaken = errors.New("another command receives into this folder: stop it, or choose another folder")

// An Inbox is a folder that receives files. Its methods are safe for concurrent use.
//
// The user may empty, move or replace the folder at any time. An inbox therefore finds it by its path for each step,
// and makes it again if it is gone. The folder has a stage only while a file is unfinished, and the stage has nothing
// but the parts. All that must last, or stay secret, is in the notes.
type Inbox struct {
	// Notes is a private folder elsewhere, which outlasts a crash. The names "journal" and "receipts" are reserved.
	Notes *os.Root

	dir       string      // absolute, but with its links, which the user may change too
	mode      fs.FileMode // of the folder, should it have to be made again
	umask     fs.FileMode
	stageName string
	notesPath string

	mu       sync.Mutex    // held during a delivery; guards the following fields
	notes    outdir.Cursor // its lock is that of the inbox
	lock     *os.File      // holds that lock on Windows
	target   outdir.Cursor // at the folder; open during a step
	stage    outdir.Cursor // open while it exists
	receipts receipts

	mountPoint string // of the disk that last held the folder
}

// Open opens or makes a folder, with the parts and notes that an earlier process may have left. The notes lie below
// home, where a folder has one inbox at a time. extract.RemoveStage deletes those of an inbox that is not open.
func Open(dir, home string) (*Inbox, error) {
	if !filepath.IsAbs(dir) {
		here, err := outdir.RealPath(".")
		if err != nil {
			return nil, err
		}
		dir = filepath.Join(here, dir)
	}

	in := &Inbox{dir: dir, umask: outfile.Umask()}
	if err := in.open(home); err != nil {
		in.Close()
		return nil, err
	}
	return in, nil
}

// open prepares a new Inbox: it opens the folder, locks its notes below home against a second inbox, and picks up the
// unfinished files and the receipts of an earlier process.
func (in *Inbox) open(home string) (err error) {
	defer in.leave()
	if err := in.openTarget(); err != nil {
		return err
	}
	in.mode = in.target.Top().Info.Mode().Perm() | 0o700

	notes := filepath.Join(home, outfile.StageName(in.target.Top().Abs))
	if err := os.MkdirAll(notes, 0o700); err != nil {
		return err
	}
	if in.notes.StartPrivate(notes) != nil {
		return errTaken
	}
	in.notesPath = notes
	in.Notes = in.notes.Top().Root
	in.lock, err = outdir.OpenOwn(in.notes.Top().At(outdir.LockName), os.O_CREATE)
	if err != nil {
		return err
	}

	in.stageName = outfile.StageName(notes) // so the inboxes of two homes do not meet
	if err := in.adoptOldStage(); err != nil {
		return err
	}
	if err := in.receipts.open(in.Notes); err != nil {
		return err
	}
	return in.openStage() // a folder that takes no files fails now
}

// adoptOldStage takes over from a crashed release 0.4.0, which kept its notes among its parts.
func (in *Inbox) adoptOldStage() error {
	path := filepath.Join(in.target.Top().Abs, outfile.StageName("inbox"))
	var old outdir.Cursor
	if old.StartPrivate(path) != nil {
		return nil // there is none, or it is in use
	}
	defer old.Close()

	// Move the notes out of the stage. A note without a part belongs to a file that was delivered.
	for _, name := range outdir.NamesIn(path, 0) {
		if filepath.Ext(name) == PartSuffix {
			continue
		}
		note, err := old.Top().ReadFile(name)
		if err == nil && name != outdir.LockName {
			err = in.Notes.WriteFile(name, note, 0o600)
		}
		part := strings.TrimSuffix(name, filepath.Ext(name))
		if _, noPart := old.Top().Lstat(part + PartSuffix); err == nil && noPart != nil && name != outdir.LockName {
			err = in.Notes.WriteFile(part+oldDeliverySuffix, nil, 0o600)
		}
		if err == nil {
			err = old.Top().Remove(name)
		}
		if err != nil {
			return err
		}
	}

	// The parts that remain become this inbox's stage.
	old.Close() // first, for Windows
	renamed := filepath.Join(in.target.Top().Abs, in.stageName)
	if err := outfile.RemoveAll(renamed); err != nil {
		return err
	}
	return outfile.Rename(path, renamed)
}

// enter opens the folder and the stage that are at the inbox's path now. leave must follow, even after an error.
func (in *Inbox) enter() error {
	if in.isClosed() {
		return fs.ErrClosed
	}
	if err := in.openTarget(); err != nil {
		return err
	}
	return in.openStage()
}

func (in *Inbox) isClosed() bool { return !in.notes.IsOpen() }

func (in *Inbox) openTarget() error {
	if err := in.checkMounted(); err != nil {
		return err
	}

	if _, err := os.Stat(in.dir); err != nil {
		if err := outdir.MakeFolders(filepath.Clean(in.dir), cmp.Or(in.mode, fs.ModePerm)); err != nil {
			return err
		}
	}

	dir, err := outdir.RealPath(in.dir)
	if err != nil {
		return err
	}
	if err := in.target.Start(dir); err != nil {
		return err
	}
	in.mountPoint = mount.PointOf(dir)
	return nil
}

func (in *Inbox) openStage() error {
	path := filepath.Join(in.target.Top().Abs, in.stageName)
	if in.stage.IsOpen() {
		if in.stage.Top().IsAt(path) {
			return nil
		}
		in.dropStage() // the user has moved them away by accident
	}

	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return in.stage.StartPrivate(path)
}

// dropStage removes the open stage, wherever it is now. A part that resists is left to the user.
func (in *Inbox) dropStage() {
	top := in.stage.Top()
	parts, _ := fs.ReadDir(top.FS(), ".")
	for _, part := range parts {
		_ = top.Remove(part.Name())
	}

	if top.IsAt(top.Abs) {
		in.stage.Close()            // first, for Windows
		_ = outfile.Remove(top.Abs) // the next step tries again
		return
	}
	outdir.RemoveFolder(top.At(filepath.Join("..", in.stageName))) // only the open folder knows where it has gone
	in.stage.Close()
}

// leave closes the folder, and removes a stage that has no parts or was moved away.
func (in *Inbox) leave() {
	in.target.Close()
	if in.stage.IsOpen() && !in.holdsParts() {
		in.dropStage()
	}
}

func (in *Inbox) holdsParts() bool {
	top := in.stage.Top()
	return top.IsAt(top.Abs) && len(outdir.NamesIn(top.Abs, 1)) > 0
}

// OpenPart opens an unfinished file for reading and writing. flag may add os.O_CREATE and os.O_TRUNC.
func (in *Inbox) OpenPart(name string, flag int) (*os.File, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	defer in.leave()

	if err := in.enter(); err != nil {
		return nil, err
	}
	return outdir.OpenOwn(in.stage.Top().At(name+PartSuffix), flag)
}

// PartSize returns the length of an unfinished file, and whether it is in the folder.
func (in *Inbox) PartSize(name string) (size int64, found bool) {
	info, err := os.Lstat(filepath.Join(in.dir, in.stageName, name+PartSuffix))
	if err != nil {
		return 0, false
	}
	return info.Size(), true
}

// RemovePart deletes an unfinished file. One that resists goes with the inbox.
func (in *Inbox) RemovePart(name string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	defer in.leave()

	if in.stage.IsOpen() {
		_ = in.stage.Top().Remove(name + PartSuffix)
	}
}

// HasRoom reports whether the volume keeps its reserve after it takes more bytes.
func (in *Inbox) HasRoom(size int64) bool {
	free, total := extract.SpaceAt(in.dir)
	return total == 0 || size <= free-min(reserveMax, total/20)
}

// Close keeps the notes, and the parts that are still in the folder.
func (in *Inbox) Close() {
	in.mu.Lock()
	defer in.mu.Unlock()

	in.leave()
	in.stage.Close()
	in.receipts.close()
	in.lock.Close()
	in.notes.Close()
}

// Remove closes the inbox, and deletes its parts and notes.
func (in *Inbox) Remove() error {
	in.mu.Lock()
	if in.stage.IsOpen() {
		in.dropStage()
	}
	in.mu.Unlock()

	stageErr := outfile.RemoveAll(filepath.Join(in.dir, in.stageName))
	in.Close()
	if err := errors.Join(stageErr, outfile.RemoveAll(in.notesPath)); err != nil {
		return fmt.Errorf("delete unfinished uploads: %w", err)
	}
	return nil
}

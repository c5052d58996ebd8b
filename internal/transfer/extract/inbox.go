package extract

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/p2pnode/p2pnode/internal/fsio/mount"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/unixfs"
)

// PartSuffix ends the name of an unfinished file in the stage of an inbox.
const PartSuffix = ".part"

// oldDeliverySuffix ends the name of a note that stands for a receipt: release 0.4.0 has delivered that part.
const oldDeliverySuffix = ".delivered"

// reserveMax is the free space that an inbox leaves, in bytes. A small volume keeps a twentieth of its size.
const reserveMax = 1 << 30

var errInboxTaken = errors.New("another command receives into this folder: stop it, or choose another folder")

// An Inbox is a folder to which strangers add files, one at a time and in any order. It has the names and the renames
// of a download, but only ever creates: a file or folder whose name is taken gets a number, and no folder with the
// user's files is entered. Its methods are safe for concurrent use.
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

	mu       sync.Mutex // held during a delivery; guards the following fields
	notes    stage      // its lock is that of the inbox
	target   target     // open during a step
	stage    stage      // open while it exists
	receipts receipts

	mountPoint string // of the disk that last held the folder
}

// OpenInbox opens or makes a folder, with the parts and notes that an earlier process may have left. The notes lie below
// home, where a folder has one inbox at a time. RemoveStage deletes those of an inbox that is not open.
func OpenInbox(dir, home string) (*Inbox, error) {
	if !filepath.IsAbs(dir) {
		here, err := realPath(".")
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
	in.mode = in.target.top().info.Mode().Perm() | 0o700

	notes := filepath.Join(home, outfile.StageName(in.target.dir))
	if err := os.MkdirAll(notes, 0o700); err != nil {
		return err
	}
	if in.notes.open(notes) != nil {
		return errInboxTaken
	}
	in.notes.Stage = notes
	in.Notes = in.notes.top().Root
	in.notes.file, err = openOwn(place{in.notes.top(), journalName}, os.O_CREATE) // the lock, on Windows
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
	path := filepath.Join(in.target.dir, outfile.StageName("inbox"))
	var old stage
	if old.open(path) != nil {
		return nil // there is none, or it is in use
	}
	defer old.close()

	// Move the notes out of the stage. A note without a part belongs to a file that was delivered.
	for _, name := range namesIn(path, 0) {
		if filepath.Ext(name) == PartSuffix {
			continue
		}
		note, err := old.top().ReadFile(name)
		if err == nil && name != journalName {
			err = in.Notes.WriteFile(name, note, 0o600)
		}
		part := strings.TrimSuffix(name, filepath.Ext(name))
		if _, noPart := old.top().Lstat(part + PartSuffix); err == nil && noPart != nil && name != journalName {
			err = in.Notes.WriteFile(part+oldDeliverySuffix, nil, 0o600)
		}
		if err == nil {
			err = old.top().Remove(name)
		}
		if err != nil {
			return err
		}
	}

	// The parts that remain become this inbox's stage.
	old.close() // first, for Windows
	renamed := filepath.Join(in.target.dir, in.stageName)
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

func (in *Inbox) isClosed() bool { return len(in.notes.stack) == 0 }

func (in *Inbox) openTarget() error {
	if err := in.checkMounted(); err != nil {
		return err
	}

	in.target = target{dir: in.dir}
	if err := in.target.open(assemble.Entry{Type: unixfs.TypeDir, Mode: in.mode}, false); err != nil {
		return err
	}
	in.mountPoint = mount.PointOf(in.target.dir)
	return nil
}

func (in *Inbox) openStage() error {
	path := filepath.Join(in.target.dir, in.stageName)
	if len(in.stage.stack) > 0 {
		if in.stage.top().isAt(path) {
			return nil
		}
		in.dropStage() // the user has moved them away by accident
	}

	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	in.stage.Stage = path
	return in.stage.open(path)
}

// dropStage removes the open stage, wherever it is now. A part that resists is left to the user.
func (in *Inbox) dropStage() {
	top := in.stage.top()
	parts, _ := fs.ReadDir(top.FS(), ".")
	for _, part := range parts {
		_ = top.Remove(part.Name())
	}

	if top.isAt(in.stage.Stage) {
		in.stage.close()                   // first, for Windows
		_ = outfile.Remove(in.stage.Stage) // the next step tries again
		return
	}
	removeFolder(place{top, filepath.Join("..", in.stageName)}) // only the open folder knows where it has gone
	in.stage.close()
}

// leave closes the folder, and removes a stage that has no parts or was moved away.
func (in *Inbox) leave() {
	in.target.close()
	if len(in.stage.stack) > 0 && !in.holdsParts() {
		in.dropStage()
	}
}

func (in *Inbox) holdsParts() bool {
	return in.stage.top().isAt(in.stage.Stage) && len(namesIn(in.stage.Stage, 1)) > 0
}

// isAt reports whether a path still leads to an open folder.
func (f *folder) isAt(path string) bool {
	info, err := os.Stat(path)
	return err == nil && os.SameFile(info, f.info)
}

// OpenPart opens an unfinished file for reading and writing. flag may add os.O_CREATE and os.O_TRUNC.
func (in *Inbox) OpenPart(name string, flag int) (*os.File, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	defer in.leave()

	if err := in.enter(); err != nil {
		return nil, err
	}
	return openOwn(place{in.stage.top(), name + PartSuffix}, flag)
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

	if len(in.stage.stack) > 0 {
		_ = in.stage.top().Remove(name + PartSuffix)
	}
}

// HasRoom reports whether the volume keeps its reserve after it takes more bytes.
func (in *Inbox) HasRoom(size int64) bool {
	free, total := spaceAt(in.dir)
	return total == 0 || size <= free-min(reserveMax, total/20)
}

// Close keeps the notes, and the parts that are still in the folder.
func (in *Inbox) Close() {
	in.mu.Lock()
	defer in.mu.Unlock()

	in.leave()
	in.stage.close()
	in.receipts.close()
	in.notes.close()
}

// Remove closes the inbox, and deletes its parts and notes.
func (in *Inbox) Remove() error {
	in.mu.Lock()
	if len(in.stage.stack) > 0 {
		in.dropStage()
	}
	in.mu.Unlock()

	stageErr := outfile.RemoveAll(filepath.Join(in.dir, in.stageName))
	in.Close()
	if err := errors.Join(stageErr, outfile.RemoveAll(in.notes.Stage)); err != nil {
		return fmt.Errorf("delete unfinished uploads: %w", err)
	}
	return nil
}

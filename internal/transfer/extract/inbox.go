package extract

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// inboxDepthMax bounds the folders above a file, and so those that one upload can create.
	inboxDepthMax = 32
	// reserveMax is the free space that an inbox leaves, in bytes. A small volume keeps a twentieth of its size.
	reserveMax = 1 << 30
	// numbersMax bounds the names that are tried for a file. Some phones call every photo image.jpg.
	numbersMax = 100_000
)

// An Inbox is a folder to which strangers add files, one at a time and in any order. It has the stage, the names and
// the renames of a download, but only ever creates: a file or folder whose name is taken gets a number, and no folder
// that the user had is entered. Its methods are safe for concurrent use.
type Inbox struct {
	// Stage holds the caller's parts and notes, and outlasts a crash. Names that end in ".folder" are reserved.
	Stage *os.Root

	dir   string
	umask fs.FileMode

	mu     sync.Mutex // held during a delivery; guards the following fields
	target target
	stage  stage
	volume *volume
}

// An Arrival is a complete file in the stage of an inbox.
type Arrival struct {
	Part     string    // its name there
	Path     string    // as its sender names it
	Sender   string    // the folders of different senders are not merged
	Modified time.Time // zero: now
}

// OpenInbox opens or makes a folder, with the stage that an earlier process may have left. A folder has one inbox at a time.
func OpenInbox(dir string) (*Inbox, error) {
	in := &Inbox{target: target{dir: dir}, umask: outfile.Umask(), volume: volumeAt(dir)}
	if err := in.open(); err != nil {
		in.Close()
		return nil, err
	}
	return in, nil
}

func (in *Inbox) open() (err error) {
	if err := in.target.open(assemble.Entry{Type: unixfs.TypeDir}, false); err != nil {
		return err
	}
	in.dir = in.target.dir
	s := &in.stage
	s.Stage = filepath.Join(in.dir, outfile.StageName("inbox"))
	if err := os.Mkdir(s.Stage, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if s.open(s.Stage) != nil {
		return errors.New("another command or user receives into this folder: stop it, or choose another folder")
	}
	in.Stage = s.top().Root
	s.file, err = openOwn(place{s.top(), journalName}, os.O_CREATE) // the lock, on Windows
	return err
}

// Close keeps the stage.
func (in *Inbox) Close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.stage.close()
	in.target.close()
}

// Remove closes the inbox and deletes its stage.
func (in *Inbox) Remove() error {
	in.Close()
	return outfile.RemoveAll(in.stage.Stage)
}

// HasRoom reports whether the volume keeps its reserve after it takes more bytes.
func (in *Inbox) HasRoom(size int64) bool {
	free, total := spaceAt(in.dir)
	return total == 0 || size <= free-min(reserveMax, total/20)
}

// CheckArrival returns a NameError unless an inbox takes a path. It is stricter than a download, whose sender cannot be
// asked for another name.
func CheckArrival(at string) error {
	if strings.Count(at, "/") > inboxDepthMax {
		return &NameError{at, fmt.Sprintf("name is below more than %d folders", inboxDepthMax)}
	}
	isControl := func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Bidi_Control) }
	for name := range strings.SplitSeq(at, "/") {
		switch err := CheckName(name); {
		case err != nil:
			return &NameError{at, err.Error()}
		case !utf8.ValidString(name), strings.ContainsFunc(name, isControl), strings.Contains(name, `\`):
			return &NameError{at, "name contains a control character, a backslash or invalid UTF-8"}
		case isDevice(name):
			return &NameError{at, "name is that of a device on Windows"}
		}
	}
	return nil
}

// Deliver moves a file out of the stage, and returns its path below the folder. The file is then durable, and not executable.
func (in *Inbox) Deliver(a Arrival) (string, error) {
	if err := CheckArrival(a.Path); err != nil {
		return "", err
	}
	if a.Path[0] == '.' { // it would be hidden, and a shell or Git may obey it
		a.Path = "_" + a.Path
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.target.stack) == 0 {
		return "", fs.ErrClosed
	}
	defer in.target.seek("") // the user may move a folder before the next file
	to, err := in.makeParents(a)
	if err != nil {
		return "", err
	}
	part := place{in.stage.top(), a.Part}
	if err := in.prepare(part, to, a.Modified); err != nil {
		return "", err
	}
	return createNumbered(to, func(p place) error { return renameNew(part, p) })
}

// prepare gives a part its time and the protection of a new file at a place, and syncs it.
func (in *Inbox) prepare(part, to place, modified time.Time) error {
	f, err := openOwn(part, 0)
	if err != nil {
		return err
	}
	defer f.Close() // Sync reports any failure to write
	protection := outfile.Inherited(to.abs, to.info, part.info, in.umask)
	protection.Mode &= 0o666
	if _, err := protection.Apply(f); err != nil {
		return err
	}
	if !modified.IsZero() {
		entry := &assemble.Entry{Time: &[2]int64{modified.Unix(), int64(modified.Nanosecond())}}
		if err := setTime(part, entry); err != nil {
			return err
		}
	}
	return outfile.Sync(f)
}

// makeParents returns the place that an arrival asks for.
func (in *Inbox) makeParents(a Arrival) (_ place, err error) {
	names := strings.Split(a.Path, "/")
	p := place{in.target.top(), in.volume.fit(names[0])}
	if len(names) > 1 {
		if p.name, err = in.ownFolder(p, a.Sender); err != nil {
			return p, err
		}
	}
	for _, name := range names[1:] {
		if err := makeFolder(p); err != nil && !errors.Is(err, fs.ErrExist) {
			return p, err
		}
		if err := outfile.SyncFolder(p.file); err != nil {
			return p, err
		}
		if p, err = in.target.seek(p.prefix + p.name + "/" + in.volume.fit(name)); err != nil {
			return p, &NameError{a.Path, "name of its folder belongs to a file"}
		}
	}
	return p, nil
}

// ownFolder returns the name of the new folder that stands for a sender's top folder.
func (in *Inbox) ownFolder(p place, sender string) (string, error) {
	note := fmt.Sprintf("%x.folder", sha256.Sum256([]byte(p.name+"/"+sender)))
	if name, _ := in.Stage.ReadFile(note); len(name) > 0 {
		return string(name), nil
	}
	name, err := createNumbered(p, makeFolder)
	if err != nil {
		return "", err
	}
	return name, in.Stage.WriteFile(note, []byte(name), 0o600)
}

func makeFolder(p place) error { return p.Mkdir(p.name, fs.ModePerm) }

// createNumbered creates "a.jpg", or else "a (2).jpg" and so on. It syncs the folder, and returns the path.
func createNumbered(p place, create func(place) error) (string, error) {
	wanted := p.name
	err := create(p)
	for number := 2; errors.Is(err, fs.ErrExist) && number <= numbersMax; number++ {
		p.name = tagged(wanted, fmt.Sprintf(" (%d)", number))
		err = create(p)
	}
	if err != nil {
		return "", err
	}
	return p.prefix + p.name, outfile.SyncFolder(p.file)
}

package inbox

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
)

const (
	// receiptsName is the file in an inbox's notes that has a line of JSON for each receipt.
	receiptsName = "receipts"
	// headSize is how many bytes at its start tell a delivered file from another of its name and size.
	headSize = 64 << 10
)

// A receipt records where a part was delivered. It says nothing once the user has removed the file.
type receipt struct {
	Part   string `json:"part"`
	File   string `json:"file"`   // the fileKey of its arrival
	Folder string `json:"folder"` // the folderKey
	Path   string `json:"path"`   // below the inbox
	Size   int64  `json:"size"`   // bytes
	Head   string `json:"head"`   // the digest of its first headSize bytes
}

// fileKey is the same if a sender names a path again. It is a digest, since a stranger chooses its length.
func (a Arrival) fileKey() string {
	return fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendf(nil, "%q %q", a.Sender, filename.Key(a.Path))))
}

// folderKey is the same for the files below one top folder of a sender.
func (a Arrival) folderKey() string {
	a.Path = a.Path[:strings.Index(a.Path, "/")+1]
	return a.fileKey()
}

// newReceipt returns the receipt of a part, without its Path.
func newReceipt(a Arrival, part outdir.Place) (r receipt, err error) {
	r = receipt{Part: a.Part, File: a.fileKey(), Folder: a.folderKey()}
	r.Size, r.Head, err = digest(part.Path(), headSize)
	return r, err
}

// top returns the first name of the path.
func (r receipt) top() string {
	name, _, _ := strings.Cut(r.Path, "/")
	return name
}

// digest returns the size of a regular file, and the hash of its first bytes.
func digest(path string, length int64) (size int64, sum string, err error) {
	f, err := outdir.OpenClaimed(path)
	if err != nil {
		return 0, "", err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return 0, "", err
	}
	if !info.Mode().IsRegular() {
		return 0, "", &fs.PathError{Op: "read", Path: path, Err: fs.ErrInvalid}
	}

	hash := sha256.New()
	_, err = io.Copy(hash, io.LimitReader(f, length))
	return info.Size(), fmt.Sprintf("%.16x", hash.Sum(nil)), err
}

// receipts are those of an inbox. Its caller limits the deliveries, and so their number.
type receipts struct {
	file     *os.File
	byPart   map[string]receipt
	byFile   map[string]receipt   // the latest
	byFolder map[string][]receipt // those below the sender's latest folder, oldest first
	repeats  map[string]string    // the latest repeated part, by file
}

func (rs *receipts) open(notes *os.Root) (err error) {
	rs.byPart = make(map[string]receipt)
	rs.byFile = make(map[string]receipt)
	rs.byFolder = make(map[string][]receipt)
	rs.repeats = make(map[string]string)

	text, err := notes.ReadFile(receiptsName)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for line := range bytes.Lines(text) {
		if r := (receipt{}); json.Unmarshal(line, &r) == nil {
			rs.index(r)
		}
	}

	rs.file, err = notes.OpenFile(receiptsName, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	return err
}

// add does not sync, since a lost receipt costs only a second copy. Its line begins with the break, so a torn one spoils no other.
func (rs *receipts) add(r receipt) error {
	line, _ := json.Marshal(r) // its fields always encode
	if _, err := fmt.Fprintf(rs.file, "\n%s", line); err != nil {
		return err
	}
	rs.index(r)
	return nil
}

func (rs *receipts) index(r receipt) {
	rs.byPart[r.Part] = r
	rs.byFile[r.File] = r

	siblings := rs.byFolder[r.Folder]
	if len(siblings) > 0 && siblings[0].top() != r.top() {
		siblings = nil
	}
	rs.byFolder[r.Folder] = append(siblings, r)
}

// repeat gives a receipt to a further part with the same bytes. A file has one such part, since repeats have no limit.
func (rs *receipts) repeat(r receipt, part string) {
	delete(rs.byPart, rs.repeats[r.File])
	rs.repeats[r.File] = part
	rs.byPart[part] = r
}

func (rs *receipts) close() { rs.file.Close() }

// holds reports whether the file of a receipt is at its path.
func (in *Inbox) holds(r receipt) bool {
	size, head, err := digest(filepath.Join(in.dir, r.Path), headSize)
	return err == nil && size == r.Size && head == r.Head
}

// Holds reports whether a part was delivered, and is still at the path that Deliver has returned.
func (in *Inbox) Holds(part string) bool {
	in.mu.Lock()
	r, found := in.receipts.byPart[part]
	in.mu.Unlock()

	if found {
		return in.holds(r)
	}
	_, err := in.Notes.Lstat(part + oldDeliverySuffix) // its path is unknown, and only a lost answer is asked for again
	return err == nil
}

// AcceptRepeat reports whether the folder holds the bytes of an arrival, as its sender's last delivery of that path.
// The arrival then counts as delivered, and the caller removes its part.
func (in *Inbox) AcceptRepeat(a Arrival) bool {
	in.mu.Lock()
	r, found := in.receipts.byFile[a.fileKey()]
	in.mu.Unlock()
	if !found || a.Sender == "" {
		return false
	}

	// The heads go first, so that a small upload cannot cause a long read.
	part := filepath.Join(in.dir, in.stageName, a.Part+PartSuffix)
	for _, length := range []int64{headSize, math.MaxInt64} {
		size, sum, err := digest(part, length)
		oldSize, oldSum, oldErr := digest(filepath.Join(in.dir, r.Path), length)
		if err != nil || oldErr != nil || size != oldSize || sum != oldSum {
			return false
		}
	}

	// The sender of a large file may have stopped waiting, and will ask again.
	in.mu.Lock()
	defer in.mu.Unlock()
	in.receipts.repeat(r, a.Part)
	return true
}

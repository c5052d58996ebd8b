package extract

import (
	"bufio"
	"encoding/json"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/p2pnode/p2pnode/internal/fsio/infile"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
)

const (
	journalName = outdir.LockName // the open journal locks its stage on Windows
	// lineSizeMax bounds a line of the journal in bytes. The deepest path fits.
	lineSizeMax = 1 << 20
	// clockSlack covers FAT, which rounds times to two seconds. A volume that is further off has a clock of its own.
	clockSlack = 3 * time.Second
	// RereadSizeMax is the size in bytes up to which unchanged times are not trusted: a small file can be saved twice
	// within one tick of the volume's clock.
	RereadSizeMax = 1 << 20
)

// Record describes a download.
type Record struct {
	Ref     string    `json:"ref"`
	Cid     string    `json:"cid"`
	Sender  string    `json:"sender,omitempty"`   // the issuer of the ticket, or /ipns/NAME; "" for a CID
	Named   bool      `json:"named,omitempty"`    // the user has chosen the target
	InPlace bool      `json:"in_place,omitempty"` // the repo gets no copy
	Began   time.Time `json:"began"`              // when the first attempt's command began; zero is now
}

// Unfinished is the record of a download in its stage.
type Unfinished struct {
	Record
	Lone     []byte `json:"lone,omitempty"`     // the name of a single file
	Made     bool   `json:"made,omitempty"`     // the download has created the target
	Reopened bool   `json:"reopened,omitempty"` // see reopen
	Empty    bool   `json:"empty,omitempty"`    // the target had no files at first
	Surveyed bool   `json:"surveyed,omitempty"` // the replaceable files are all listed; see endListing
	Private  bool   `json:"private,omitempty"`  // the parts may have bytes of the user's own files
	Stage    string `json:"-"`                  // the path
}

// A Version is a file or link that a download may replace: the user has agreed to that, or the download has written
// it. The version of a folder says that finishFolder must narrow its mode.
type Version struct {
	Path    []byte `json:"path"` // on disk
	Folder  bool   `json:"folder,omitempty"`
	Size    int64  `json:"size"`
	ModTime int64  `json:"mtime"` // Unix nanoseconds
	Changed int64  `json:"ctime"`
	Sum     uint64 `json:"sum,omitempty"` // of the content, which tells an edit from a chmod; 0 is unknown
	By      uint64 `json:"by,omitempty"`  // the hash of the sender who has delivered it; 0 for a file of the user's
}

// VersionOf returns the version of the file with those attributes.
func VersionOf(at string, info fs.FileInfo, sum uint64) Version {
	return Version{Path: []byte(at), Size: info.Size(), ModTime: info.ModTime().UnixNano(), Changed: infile.ChangeTime(info).UnixNano(), Sum: sum}
}

// Resembles reports whether a file has the version's size and modification time.
func (v Version) Resembles(info fs.FileInfo) bool {
	return !v.Folder && !info.IsDir() && v.Size == info.Size() && v.ModTime == info.ModTime().UnixNano()
}

func linkSum(target string) uint64 { return ^xxhash.Sum64String(target) }

// Checksum returns the sum of a file or link, or 0 if it cannot be read.
func Checksum(p outdir.Place, info fs.FileInfo, buf []byte) uint64 {
	if !info.Mode().IsRegular() {
		target, _ := p.Readlink(p.Name)
		return linkSum(filepath.ToSlash(target))
	}
	f, err := p.OpenRead()
	if err != nil {
		return 0
	}
	defer f.Close()
	sum := xxhash.New()
	if _, err := io.CopyBuffer(sum, struct{ io.Reader }{f}, buf); err != nil {
		return 0
	}
	return sum.Sum64()
}

// A journal is the only state of an unfinished download: lines of JSON, appended to a file in the stage. A lost line
// never costs a file, since a version that the journal does not list is kept.
type journal struct {
	Unfinished
	versions map[string][]Version // by path
	skew     time.Duration        // of the volume's clock
	file     *os.File             // nil in a dry run
	out      *bufio.Writer
}

type line struct {
	Download *Unfinished `json:"download,omitempty"` // the last one counts
	Version  *Version    `json:"version,omitempty"`
}

func newJournal() journal {
	return journal{versions: make(map[string][]Version), out: bufio.NewWriter(io.Discard)}
}

// readJournal reads the journal of a stage. Without one, the download began at the stage's time.
func readJournal(stage string) journal {
	j := newJournal()
	if info, err := os.Lstat(stage); err == nil {
		j.Began = info.ModTime()
	}

	if f, err := outdir.OpenClaimed(filepath.Join(stage, journalName)); err == nil {
		defer f.Close()
		lines := bufio.NewScanner(f)
		for lines.Buffer(nil, lineSizeMax); lines.Scan(); {
			switch l := (line{}); {
			case json.Unmarshal(lines.Bytes(), &l) != nil: // a crash has torn the line
			case l.Download != nil:
				j.Unfinished = *l.Download
			case l.Version != nil:
				j.versions[string(l.Version.Path)] = append(j.versions[string(l.Version.Path)], *l.Version)
			}
		}
	}
	j.Stage = stage
	return j
}

// appendTo continues the journal in f. The time that the write gives f shows the skew of the volume's clock.
func (j *journal) appendTo(f *os.File) error {
	j.file, j.out = f, bufio.NewWriter(f)
	before := time.Now()
	if err := j.save(); err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil && info.ModTime().Sub(before).Abs() > clockSlack+time.Since(before) {
		j.skew = time.Until(info.ModTime())
	}
	return err
}

// write buffers a line. It puts the line break first, which ends a torn line. save reports its errors.
func (j *journal) write(l line) {
	text, _ := json.Marshal(l)
	j.out.WriteByte('\n')
	j.out.Write(text)
}

// save flushes the record and the listed versions to the file. It does not sync.
func (j *journal) save() error {
	j.write(line{Download: &j.Unfinished})
	return j.out.Flush()
}

func (j *journal) list(v Version) {
	j.versions[string(v.Path)] = append(j.versions[string(v.Path)], v)
	j.write(line{Version: &v})
}

// listSenders lists a version that this download's sender has delivered, or is about to.
func (j *journal) listSenders(v Version) {
	v.By = xxhash.Sum64String(j.Sender)
	j.list(v)
}

// forgetOthers withdraws the leave to replace files that an earlier attempt has had: from the user, or for the files of
// another sender. The paths stay known.
func (j *journal) forgetOthers() {
	by := xxhash.Sum64String(j.Sender)
	for at, versions := range j.versions {
		j.versions[at] = slices.DeleteFunc(versions, func(v Version) bool { return !v.Folder && v.By != by })
	}
}

// lists reports whether the file at p is a listed version of a path.
func (j *journal) lists(at string, p outdir.Place, buf []byte) bool {
	info, err := p.Attrs()
	sum := sync.OnceValue(func() uint64 { return Checksum(p, info, buf) })
	return err == nil && slices.ContainsFunc(j.versions[at], func(v Version) bool {
		// Size and time must do if the sum is unknown. They also spare the read of a large file that nothing has touched.
		if v.Sum == 0 || (v.Size > RereadSizeMax && v.Changed == infile.ChangeTime(info).UnixNano()) {
			return v.Resembles(info)
		}
		return v.Size == info.Size() && v.Sum == sum()
	})
}

// predates reports whether a file was last changed before the download began. A time in the future is from another
// clock, as on a stick from another time zone.
func (j *journal) predates(info fs.FileInfo) bool {
	changed := infile.ChangeTime(info).Add(-j.skew)
	return changed.Before(j.Began) || time.Until(changed) > clockSlack
}

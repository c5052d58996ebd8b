package extract

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

// stagesMax bounds the concurrent downloads of the same content to the same target.
const stagesMax = 16

// A stage is the folder of a download's journal and unfinished files, its parts. It is inside the target, or next to
// a single file, so a rename completes a part. In a dry run it has only a journal, in memory.
type stage struct {
	outdir.Cursor
	journal
	resumed        bool // an earlier attempt has made it
	resumesPrivate bool // the parts of an earlier attempt may hold bytes of the user's own files

	claim *os.File // of the journal; only on Windows
}

// StagesIn returns the unfinished downloads in a folder. A stage without a journal has no Ref.
func StagesIn(dir string) (list []Unfinished) {
	for _, name := range outdir.NamesIn(dir, 0) {
		if outfile.IsStage(name) {
			list = append(list, readJournal(filepath.Join(dir, name)).Unfinished)
		}
	}
	return list
}

// StagedPaths returns the paths that an unfinished download may have changed.
func StagedPaths(stage string) iter.Seq[string] { return maps.Keys(readJournal(stage).versions) }

// openStage resumes the download of the same content to the target, or else that of any other content, which is
// probably an earlier version. Otherwise it starts one.
func (u *update) openStage() (err error) {
	s, t := u.stage, u.target
	key := u.o.Ref + "\x00" + t.lone
	home := cmp.Or(u.base.StageDir, t.dir)

	// Find the stages for this target, and put that of the same content first.
	own := filepath.Join(home, outfile.StageName(key))
	found := slices.DeleteFunc(StagesIn(home), func(d Unfinished) bool { return t.absent || (d.Ref != "" && string(d.Lone) != t.lone) })
	if i := slices.IndexFunc(found, func(d Unfinished) bool { return d.Stage == own || d.Ref == u.o.Ref }); i > 0 {
		found[0], found[i] = found[i], found[0]
	}

	// Resume the first one that can be locked, and report the others.
	s.journal = newJournal()
	for _, d := range found {
		// Parts without a record may be for another file in the folder.
		isAnonymous := d.Ref == "" && d.Stage != own
		unknown := isAnonymous && slices.ContainsFunc(outdir.NamesIn(d.Stage, 2), func(name string) bool { return name != journalName })
		if isAnonymous && !unknown && t.lone != "" {
			continue // the download of another file may be making or removing it, and has no lock meanwhile
		}
		if !s.resumed && !unknown && (u.o.DryRun || s.StartPrivate(d.Stage) == nil) {
			s.journal, s.resumed = readJournal(d.Stage), true
		} else {
			u.done.Stages = append(u.done.Stages, d.Stage)
		}
	}

	// Otherwise make one, in the spare folder if it cannot be made at the target.
	if !s.resumed && !u.o.DryRun {
		err = s.make(home, key)
		if err != nil && (u.o.Spare == "" || s.make(u.o.Spare, t.dir+key) != nil) {
			return t.failure("", err)
		}
	}
	if !s.resumed {
		s.Began = u.o.Began
		s.Made = t.made
		s.Empty = t.lone == "" && !HasOlder(t.dir)
	}

	// Merge this attempt with the record. The download began with its first attempt, and stays in place once it was.
	// Other content has other files, whose older copies are still to be listed.
	merged := u.o.Record
	merged.Began = slices.MinFunc([]time.Time{s.Began, u.o.Began}, time.Time.Compare)
	merged.InPlace = u.o.InPlace || s.InPlace
	s.Surveyed = s.Surveyed && s.Ref == u.o.Ref
	s.Record = merged
	s.Lone = []byte(t.lone)
	s.resumesPrivate = s.Private && !u.o.SeedExisting
	if u.o.Existing == Update {
		s.forgetOthers()
	}
	if u.o.DryRun {
		return nil
	}

	// Continue the journal, and clean up after a killed attempt.
	s.Reopened = s.Reopened || t.reopened
	f, err := outdir.OpenOwn(s.Top().At(journalName), os.O_CREATE|os.O_APPEND)
	if err == nil {
		s.claim = outdir.Claim(s.Top().At(journalName))
		err = s.appendTo(f)
	}
	if u.o.Staging != nil {
		u.o.Staging(s.Top().Abs)
	}
	return t.failure("", cmp.Or(err, u.recover()))
}

// make opens a stage for key in dir, under the first name that no other download or user has.
func (s *stage) make(dir, key string) error {
	dir, err := outdir.RealPath(dir)
	if err != nil {
		return err
	}
	for attempt := range stagesMax {
		path := filepath.Join(dir, outfile.StageName(key+strings.Repeat("\x00", attempt)))
		made := os.Mkdir(path, 0o700)
		if made != nil && !errors.Is(made, fs.ErrExist) {
			return made
		}
		if err = s.StartPrivate(path); err == nil {
			s.journal, s.resumed = readJournal(path), made != nil
			break
		}
	}
	return err
}

// notePrivate notes durably that the parts may get bytes of the user's own files, which a resumed download must know.
func (s *stage) notePrivate() error {
	if s.Private || s.file == nil { // a dry run has no parts
		return nil
	}
	s.Private = true
	return cmp.Or(s.save(), outfile.Sync(s.file))
}

// isOn reports whether the stage is on the device of a folder.
func (s *stage) isOn(f *outdir.Folder) bool {
	return s.IsOpen() && outdir.DeviceOf(s.Top().Info) == outdir.DeviceOf(f.Info)
}

// partOf returns the path of a part in the stage. It depends on the entry's path alone, so a newer version finds it.
// The parts are spread over 256 folders, since FAT searches a folder linearly.
func partOf(treePath []byte) string {
	dir, file := sha256.Sum256([]byte(path.Dir(string(treePath)))), sha256.Sum256(treePath)
	return fmt.Sprintf("%x/%x", dir[:1], file[:16])
}

func (s *stage) openPart(e *assemble.Entry, flag int) (*os.File, outdir.Place, error) {
	p, err := s.MakeWay(partOf(e.Path))
	if err != nil {
		return nil, p, err
	}
	f, err := outdir.OpenOwn(p, flag)
	return f, p, err
}

// prune removes the parts that an earlier attempt has left for other files than these.
func (s *stage) prune(files []assemble.Entry) {
	needed := map[string]bool{journalName: true}
	for _, e := range files {
		needed[path.Base(partOf(e.Path))] = true
	}
	_ = fs.WalkDir(s.Top().FS(), ".", func(at string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && !needed[d.Name()] {
			_ = s.Top().Remove(at) // at the latest it goes with the stage
		}
		return nil
	})
}

func (s *stage) close() {
	s.file.Close()
	s.claim.Close()
	s.Cursor.Close()
}

func (s *stage) remove() error {
	s.close() // first, for Windows
	return outfile.RemoveAll(s.Stage)
}

// RemoveStage abandons a download, unless it is running. It also removes an empty target that the download has created.
func RemoveStage(path string) error {
	if info, err := os.Lstat(path); err != nil || !info.IsDir() || !outfile.IsStage(filepath.Base(path)) {
		return nil // it is gone
	}
	s := stage{journal: readJournal(path)}
	err := s.StartPrivate(path)
	if err == nil {
		err = s.remove()
	}
	if err == nil && s.Made {
		_ = outfile.Remove(filepath.Dir(path)) // only if it is empty
	}
	return err
}

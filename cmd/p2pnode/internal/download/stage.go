package download

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

// The record of an unfinished get is in its stage, at the destination. The repo links to the stage, so that
// "downloads" lists and removes it, and it expires. Links are best effort: a get resumes without one.

// stagePrefix begins the names of those links. A hash of the stage's path follows.
const stagePrefix = "unfinished-files-"

// Stage is a repo's link to a stage.
type Stage struct {
	extract.Record
	Path string `json:"path"` // of the stage; absolute

	repo    string
	Expires time.Time `json:"-"`
}

func (s Stage) file() string {
	sum := sha256.Sum256([]byte(s.Path))
	return filepath.Join(s.repo, stagePrefix+hex.EncodeToString(sum[:16]))
}

func (s Stage) save() {
	if text, err := json.Marshal(s); err == nil {
		_ = outfile.Write(s.file(), text, outfile.Options{Mode: 0o600, FolderOwner: true})
	}
}

func (s Stage) forget() { _ = outfile.Remove(s.file()) }

// Remove deletes the folder and its link.
func (s Stage) Remove() error {
	err := extract.RemoveStage(s.Path)
	if err == nil {
		s.forget()
	}
	return err
}

// StagesOf returns the links of a repo whose folders exist, and removes the expired ones with their folders.
func StagesOf(repo string) (list []Stage) {
	entries, _ := os.ReadDir(repo)
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), stagePrefix) {
			continue
		}
		s := Stage{repo: repo}
		text, _ := os.ReadFile(filepath.Join(repo, e.Name()))
		info, err := e.Info()
		if err != nil || json.Unmarshal(text, &s) != nil {
			continue
		}
		s.Expires = info.ModTime().Add(keptTime)
		if time.Now().After(s.Expires) && s.Remove() == nil {
			continue
		}
		if _, err := os.Lstat(s.Path); err == nil { // otherwise the link is kept but not listed, since its disk may come back
			list = append(list, s)
		}
	}
	return list
}

// isAt reports whether the stage is inside out or next to it.
func (s Stage) isAt(out string) bool {
	dir, _ := os.Stat(filepath.Dir(s.Path))
	inside, _ := os.Stat(out)
	parent, _ := os.Stat(filepath.Dir(out))
	return os.SameFile(dir, inside) || os.SameFile(dir, parent)
}

// DropRepo removes the link's repo if that is the temporary repo of a get.
func (s Stage) DropRepo() {
	if filepath.Dir(s.repo) == cacheFolder() && strings.HasPrefix(filepath.Base(s.repo), keptPrefix) {
		RemoveIdle(s.repo)
	}
}

// AllStages returns the links of the user's repo, which may be "", and of the gets without one.
func AllStages(repo string) []Stage {
	list := StagesOf(repo)
	entries, _ := os.ReadDir(cacheFolder())
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), keptPrefix) {
			list = append(list, StagesOf(filepath.Join(cacheFolder(), e.Name()))...)
		}
	}
	return list
}

// TrashNotes returns mirror.Options.TrashNotes for the followers of this user.
func TrashNotes() string { return cacheFolder() }

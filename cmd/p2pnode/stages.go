package main

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/extract"
	"github.com/p2pnode/p2pnode/internal/outfile"
)

// An in-place get records its folder of unfinished files in the repo, so that "downloads" lists and removes it, and
// it expires like the blocks of any download. Records are best effort: the folder is visible without one.

// stagePrefix begins the names of those records. A hash of the folder's path follows.
const stagePrefix = "unfinished-files-"

type stageRecord struct {
	Cid    string `json:"cid"`
	Ref    string `json:"ref"`
	Path   string `json:"path"`   // of the folder; absolute
	Target string `json:"target"` // the name of the getRecord, which stands for the target

	repo    string
	expires time.Time
}

func (s stageRecord) file(repo string) string {
	sum := sha256.Sum256([]byte(s.Path))
	return filepath.Join(repo, stagePrefix+hex.EncodeToString(sum[:16]))
}

func (s stageRecord) save(repo string) {
	if text, err := json.Marshal(s); err == nil {
		_ = outfile.Write(s.file(repo), text, outfile.Options{Mode: 0o600, FolderOwner: true})
	}
}

func (s stageRecord) forget(repo string) { _ = os.Remove(s.file(repo)) }

// remove deletes the folder and its record.
func (s stageRecord) remove() error {
	err := extract.RemoveStage(s.Path)
	if err == nil {
		s.forget(s.repo)
	}
	return err
}

// stagesOf returns the records of a repo whose folders exist, and removes the expired ones with their folders.
func stagesOf(repo string) (list []stageRecord) {
	entries, _ := os.ReadDir(repo)
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), stagePrefix) {
			continue
		}
		s := stageRecord{repo: repo}
		text, _ := os.ReadFile(filepath.Join(repo, e.Name()))
		info, err := e.Info()
		if err != nil || json.Unmarshal(text, &s) != nil {
			continue
		}
		if s.expires = info.ModTime().Add(keptTime); time.Now().After(s.expires) && s.remove() == nil {
			continue
		}
		if _, err := os.Lstat(s.Path); err == nil { // else its disk may come back
			list = append(list, s)
		}
	}
	return list
}

// hasStage reports whether an in-place get of ref to that target is unfinished.
func hasStage(repo, ref, target string) bool {
	return slices.ContainsFunc(stagesOf(repo), func(s stageRecord) bool { return s.Ref == ref && s.Target == target })
}

// allStages returns the records of the user's repo, and of the gets without one.
func (a *app) allStages() (list []stageRecord) {
	if repo, err := a.repo(); err == nil {
		list = stagesOf(repo)
	}
	entries, _ := os.ReadDir(cacheFolder())
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), keptPrefix) {
			list = append(list, stagesOf(filepath.Join(cacheFolder(), e.Name()))...)
		}
	}
	return list
}

//go:build campaign && linux && (amd64 || arm64)

package faults

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// facts are what a user can observe. A key begins with a place: "repo pin CID", "backup doc notes", "out file a.txt".
type facts map[string]string

const (
	// outFolder is the place of downloads. Every other place is a repo or a backup.
	outFolder = "out"
	// usersEdit is the content of a file that a download may move aside, but never destroy.
	usersEdit = "the user's own edit"
	// garbageFact says whether gc finds blocks. Only gc is judged by it: a failed operation may leave some.
	garbageFact = "repo garbage"
)

var errUnwritable = errors.New("the next write fails")

// observe returns the facts in the files of a place. It works on a copy, so the place stays as the fault has left it.
// known holds the facts from before the operation.
func (m machine) observe(place string, files snapshot, known facts) (facts, error) {
	if place == outFolder {
		return folderFacts(files), nil
	}
	if len(files) == 0 {
		return facts{}, nil
	}
	m.Dir += ".copy"
	m.load(files)
	defer m.remove()
	daemon, a := m.startDaemon(place)
	a.verify()
	collected := a.result("POST gc") // first, so that content counts only if gc spares it
	found := a.facts(place, known)
	if a.err != nil {
		daemon.Kill()
		return nil, a.err
	}
	found[place+" garbage"] = fmt.Sprint(collected.Removed > 0)
	a.call("POST add", "the next write")
	if err := errors.Join(a.err, daemon.Stop()); err != nil {
		return found, fmt.Errorf("%w: %w", errUnwritable, err)
	}
	return found, nil
}

func (a *api) verify() {
	problems, result := a.call("POST verify", "")
	if a.err == nil && len(problems) > 0 {
		a.err = fmt.Errorf("verify: %d blocks are corrupt, %d missing and %d repaired", result.Corrupt, result.Missing, result.Repaired)
	}
}

// facts reads all pins, shares and documents of a daemon.
func (a *api) facts(place string, known facts) facts {
	status := a.result("GET status")
	settings, _ := os.ReadFile(filepath.Join(status.Repo, "config.toml")) // a new repo has none
	found := facts{place + " id": status.ID, place + " settings": string(settings)}
	describe := func(root event) string {
		content := digest(a.raw("GET car/export?timeout=20s&ref="+root.CID, ""))
		return fmt.Sprintf("%q, %s, %d tickets, public: %t", root.Name, content, len(root.Tickets), a.isPublic(status.Gateway, root.CID))
	}
	for _, pin := range a.items("GET pin/ls") {
		found[place+" pin "+pin.CID] = describe(pin)
	}
	for _, share := range a.items("GET shares/ls") {
		found[place+" share "+share.CID] = describe(share)
	}
	for key := range known {
		cid, isPin := strings.CutPrefix(key, place+" pin ")
		if isPin && found[key] == "" && a.isPublic(status.Gateway, cid) {
			found[key] = "removed, but still public"
		}
	}
	docs := a.items("GET doc/ls")
	if a.err != nil {
		return nil
	}
	for _, doc := range docs {
		found[place+" doc "+doc.Name] = a.readDoc(doc.ID)
	}
	return found
}

// readDoc returns a document's value and the digest of its attachment, or why they are unreadable.
func (a *api) readDoc(id string) string {
	value := string(a.result("GET doc/get?doc=" + id).Value)
	if strings.Contains(value, attachmentKey) {
		value += " " + digest(a.raw("GET doc/cat?timeout=20s&path=/"+attachmentKey+"&doc="+id, ""))
	}
	if err := a.takeError(); err != nil {
		return err.Error()
	}
	return value
}

// folderFacts describes the files of a download, without its stage and its records.
func folderFacts(files snapshot) facts {
	found := make(facts)
	for _, e := range files {
		if string(e.data) == usersEdit {
			found[outFolder+" edit"] = "kept"
		}
		if !e.info.IsDir() && !strings.Contains(e.name, "p2pnode") {
			found[outFolder+" file "+e.name] = fmt.Sprintf("%d bytes, %s", e.info.Size(), digest(e.data))
		}
	}
	return found
}

func digest(data []byte) string { return fmt.Sprintf("%.6x", sha256.Sum256(data)) }

// Package folders remembers live folders, and runs them all in one process.
//
// A [List] is a file in the repo, which commands edit and [Run] carries out. The runner has a socket that takes no
// input: a connection makes it read the list again, and answer with the status of each folder. The daemon's API reaches
// neither.
//
// Invariant: a folder runs only in the exact form to which a command has consented on this repo. No backup holds a
// consent, so a folder that was restored, or edited by hand, is paused.
package folders

import (
	"crypto/sha256"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"fmt"

	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

// A Folder is a remembered folder with its flags. It has either Publish or Follow.
//
// A consent is a digest of this JSON, so a new field must be left out while it is zero.
type Folder struct {
	ID   string `json:"id"`   // random; it lasts as long as the folder has its ticket
	Path string `json:"path"` // absolute, with its links
	Ref  string `json:"ref"`  // the live ticket, which is a secret, or /ipns/NAME

	PortMapping bool     `json:"port_mapping,omitzero"`
	Publish     *Publish `json:"publish,omitzero"`
	Follow      *Follow  `json:"follow,omitzero"`

	Paused bool `json:"-"` // it lacks a consent
}

// Publish holds the flags of share --live. The exclusions and the expiry are stored with the share.
type Publish struct {
	Name     string   `json:"name,omitzero"`
	Public   bool     `json:"public,omitzero"`
	Internet bool     `json:"internet,omitzero"`
	InPlace  bool     `json:"in_place,omitzero"`
	Mode     bool     `json:"preserve_mode,omitzero"`
	Mtime    bool     `json:"preserve_mtime,omitzero"`
	Via      []string `json:"via,omitzero"`
}

// Follow holds the flags of follow.
type Follow struct {
	Only     []string `json:"only,omitzero"`
	NoDelete bool     `json:"no_delete,omitzero"`
	Atomic   bool     `json:"atomic,omitzero"`
	extract.Flags
	State    string `json:"state,omitzero"`
	TrashMax int64  `json:"trash_max,omitzero"` // bytes
	Nested   bool   `json:"allow_nested,omitzero"`
	Exec     string `json:"exec,omitzero"`
	WorkDir  string `json:"work_dir,omitzero"` // of Exec

	// MountPoint means that the folder is the top of a disk, and so exists without that disk too.
	MountPoint bool `json:"mount_point,omitzero"`
}

// The results of Folder.Role.
const (
	RolePublish = "publish"
	RoleFollow  = "follow"
)

// Role names the end of the live folder that f is.
func (f Folder) Role() string {
	if f.Publish != nil {
		return RolePublish
	}
	return RoleFollow
}

// Displaces reports whether two folders conflict, so that a list can hold only one of them.
func (f Folder) Displaces(other Folder) bool {
	return f.ID == other.ID || (f.Path == other.Path && f.Role() == other.Role())
}

// Check refuses a folder that would not survive encoding as JSON.
func (f Folder) Check() error {
	if _, err := jsonv2.Marshal(f); err != nil { // version 1 replaces invalid bytes
		return fmt.Errorf("remember %q: its path and flags must be UTF-8; rename it, or use a symbolic link", f.Path)
	}
	return nil
}

func (f Folder) encode() []byte {
	text, _ := json.Marshal(f) // these types cannot fail
	return text
}

func (f Folder) digest() string { return fmt.Sprintf("%x", sha256.Sum256(f.encode())) }

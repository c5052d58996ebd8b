// Package extract writes a downloaded file or tree to disk. Read strategy.go first. Every download takes the same steps:
//
//  1. Receive. Each file that differs from its older copy at the target becomes a part, which is an unfinished file in a
//     hidden folder, the stage. The strategies differ only in this step.
//  2. Plan. The tree and the disk give one action for each entry, or a conflict (plan.go).
//  3. Write. The parts and the stage's journal are synced, and then the parts are renamed (write.go).
//
// [FromTar] and [Assemble] take all three steps. [Revise] is for a caller that keeps an index of the folder, and also
// deletes. [Stream] passes a tree on to a pipe, and touches no folder.
//
// Invariants: no name or symbolic link, in the tree or on disk, causes a write outside the target. A file gets its
// final name only when it is complete and synced. A file is overwritten only if the journal lists its version,
// which by default means that this sender has delivered it (history.go). No link leads outside the target (links.go).
// No byte of the user's own files is served to a peer, unless the user asks for that (origin.go).
package extract

import (
	"io"

	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
)

// Policy is the treatment of an existing file that differs from the downloaded one.
type Policy int

// The policies.
const (
	// Update replaces it if this sender has delivered it and it is unchanged, or if the user has named that very file
	// as the target. Any other moves aside.
	Update Policy = iota
	// Replace replaces it, unless it was saved after the download began. Then it stays, and the downloaded file is
	// written beside it.
	Replace
	// Skip leaves it alone, and the entry is not downloaded.
	Skip
	// shelve is that of a Revision: the file is passed to Base.Shelve.
	shelve
)

// Flags are the user's choices that get and follow share. The commands, the list of remembered folders and the options
// of a mirror all embed this type, so a new field reaches the planner and the writer without being copied. A flag that
// changes which blocks are fetched must also reach assemble.Options.
type Flags struct {
	// Symlinks also makes a link that is the whole download. Other links are made without it. None leads outside the target.
	Symlinks bool `json:"symlinks,omitzero"`
	// SeedExisting lets the node serve the blocks that it takes from the user's own files.
	SeedExisting bool `json:"seed_existing,omitzero"`
}

// Options say how a tree is written. They do not change during a download.
type Options struct {
	Flags
	Record
	Name     string // of a single file, if the target is a folder
	Existing Policy
	DryRun   bool      // fill Result.Plan, and change nothing
	Progress io.Writer // gets a copy of the bytes of every file of a tar; may be nil
	Spare    string    // the folder for the stage if the target has no room or permission for it; may be ""
	// Staging, unless nil, is called with the stage's absolute path before any file is written there.
	Staging func(path string)
	// History, unless nil, returns that of the sender and a folder: the target, or the folder of a single file. The
	// download adds its files.
	History func(dir string) *History
	// Seeds are further older versions, for Assemble.
	Seeds []Seed
	// Only is the selection by which the node has narrowed the tree. Files outside it do not count as dropped.
	Only ignore.Selection
	// Trash, unless nil, takes the unchanged files that the History lists and the tree lacks.
	Trash Trash
	// Compare makes a DryRun report how the target differs from the tree, whatever could be written there.
	Compare bool
	// Fault, unless nil, is called between changes to the disk. Tests interrupt a download with it.
	Fault func() error

	volume *naming.Volume // of tests: replaces the probes
}

// Result describes a download. Its paths are relative to Out, unless that is a single file.
type Result struct {
	Out       string `json:"out"`
	IsFolder  bool   `json:"-"`
	Files     int    `json:"files"` // new, replaced and unchanged
	Bytes     int64  `json:"bytes"`
	New       int    `json:"new"`
	Replaced  int    `json:"replaced"`
	Unchanged int    `json:"unchanged"`
	Deleted   int    `json:"deleted,omitempty"`          // by a Revision, or see Options.Trash
	Existing  int    `json:"skipped_existing,omitempty"` // see Skip
	Skipped   int    `json:"skipped_links,omitempty"`
	Parts     int    `json:"skipped_parts,omitempty"` // files that another get had not finished
	Exposed   int    `json:"exposed,omitempty"`       // private files that the file system opens to others

	LeftOut     []string  `json:"left_out,omitempty"`          // the volume cannot tell their names from other entries'
	Reserved    []string  `json:"reserved,omitempty"`          // a mirror has left them out, since it needs their names
	Kept        []string  `json:"kept,omitempty"`              // the user's version has stayed
	Beside      []Renamed `json:"beside,omitempty"`            // the downloaded versions of kept files
	Moved       []Renamed `json:"moved,omitempty"`             // the user's files and folders that were in the way
	Renamed     []Renamed `json:"renamed,omitempty"`           // the file system refuses their names
	Outside     []string  `json:"outside_links,omitempty"`     // skipped links that would lead outside the target
	Unlinked    []string  `json:"unsupported_links,omitempty"` // skipped links that the file system cannot hold
	Unprotected []string  `json:"lost_attributes,omitempty"`   // replaced without their owner, group or attributes
	Missing     []string  `json:"missing,omitempty"`           // no source has them; the error says why
	Dropped     []string  `json:"dropped,omitempty"`           // the sender has delivered them, its tree lacks them, and they have stayed
	Trashed     []string  `json:"trashed,omitempty"`           // likewise, but they have moved to Trash
	Trash       string    `json:"trash,omitempty"`             // absolute
	Plan        []Change  `json:"plan,omitempty"`              // of a dry run
	Stages      []string  `json:"-"`                           // of other downloads to the folder; absolute
}

// Renamed is a path, and the path that is used instead.
type Renamed struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// Change is a line of a dry run.
type Change struct {
	Action Action `json:"action"`
	Path   string `json:"path"` // of a folder, with a final slash
}

func (r *Result) skipOutside(link string) {
	r.Outside = append(r.Outside, link)
	r.Skipped++
}

// count adds a step to the result. With list, a step that changes something also goes into Plan.
func (r *Result) count(s Step, path string, list bool) {
	var files *int
	switch s.action {
	case create, displace:
		files = &r.New
	case replace:
		files = &r.Replaced
	case unchanged, chmod:
		files = &r.Unchanged
	case keep:
		r.Kept = append(r.Kept, path)
	case skip:
		r.Existing++
	case missing:
		r.Missing = append(r.Missing, path)
	}

	if files != nil && s.isFile() {
		*files++
		r.Files++
		r.Bytes += s.Size
	}
	if s.unprotected && (s.action == replace || s.action == displace) {
		r.Unprotected = append(r.Unprotected, path)
	}
	if s.exposed {
		r.Exposed++
	}

	if s.isDir() {
		path += "/"
	}
	if list && s.action != unchanged {
		r.Plan = append(r.Plan, Change{s.action, path})
	}
}

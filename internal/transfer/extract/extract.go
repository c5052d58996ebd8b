// Package extract writes a downloaded file or tree to disk. Every download takes the same steps:
//
//  1. Receive. Files that differ from their older copies go into a stage, from a tar ([To]) or from a node that writes
//     leaves at their offsets ([Assemble]).
//  2. Plan. The tree and the disk give one action for each entry, or a conflict.
//  3. Write. The staged files and the journal are synced, and then the files are renamed.
//
// A [Mirror] takes these steps for each version of a tree, and also deletes. An [Inbox] takes single files from
// strangers, and only creates.
//
// Invariants: no name or symbolic link, in the tree or on disk, causes a write outside the target. A file gets its
// final name only when it is complete and synced. A file is replaced only if the journal lists its version.
// No byte of the user's own files is served to a peer, unless the user asks for that.
package extract

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

// Policy is the treatment of an existing file that differs from the downloaded one.
type Policy int

// The policies.
const (
	Replace  Policy = iota // unless it was saved after the download began; then as KeepBoth
	KeepBoth               // it stays, and the downloaded file is written beside it
	Skip                   // it stays, and the entry is not downloaded
	shelve                 // of a Mirror: it moves to the trash, or to the kept files
)

// Options say how a tree is written.
type Options struct {
	Record
	Name     string // of a single file, if the target is a folder
	Symlinks bool   // make the links that stay inside the target; by default all are skipped
	Existing Policy
	DryRun   bool      // fill Result.Plan, and change nothing
	Progress io.Writer // gets a copy of the bytes of every file of a tar; may be nil
	Spare    string    // the folder for the stage if the target has no room or permission for it; may be ""
	// Staging, unless nil, is called with the stage's absolute path before any file is written there.
	Staging func(path string)
	// History, unless nil, is that of the target and the sender. The download adds its files.
	History History
	// SeedExisting lets the node serve the blocks that it takes from the user's own files.
	SeedExisting bool

	revision *revision    // of a Mirror; or nil
	fault    func() error // of tests: called between changes to the disk
	volume   *volume      // of tests: replaces the probes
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
	Deleted   int    `json:"deleted,omitempty"`          // by a Mirror
	Existing  int    `json:"skipped_existing,omitempty"` // see Skip
	Skipped   int    `json:"skipped_links,omitempty"`
	Parts     int    `json:"skipped_parts,omitempty"` // files that another get had not finished
	Exposed   int    `json:"exposed,omitempty"`       // private files that the file system opens to others

	LeftOut     []string  `json:"left_out,omitempty"`          // the volume cannot tell their names from other entries'
	Reserved    []string  `json:"reserved,omitempty"`          // a Mirror has left them out; see StateName
	Kept        []string  `json:"kept,omitempty"`              // the user's version has stayed
	Beside      []Renamed `json:"beside,omitempty"`            // the downloaded versions of kept files
	Moved       []Renamed `json:"moved,omitempty"`             // the user's files and folders that were in the way
	Renamed     []Renamed `json:"renamed,omitempty"`           // the file system refuses their names
	Unlinked    []string  `json:"unsupported_links,omitempty"` // skipped links that the file system cannot hold
	Unprotected []string  `json:"lost_attributes,omitempty"`   // replaced without their owner, group or attributes
	Missing     []string  `json:"missing,omitempty"`           // no source has them; the error says why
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

// update is one attempt at a download.
type update struct {
	o      Options
	root   assemble.Entry
	target *target
	stage  *stage
	umask  fs.FileMode
	buf    []byte
	sparse outfile.Sparse
	group  *outfile.Group
	done   Result

	spellings map[string]spellings // by the folder's path on disk

	// By path in the tree:
	same     map[string]version // older copies that have the entry's bytes
	staged   map[string]bool    // complete files in the stage
	sums     map[string]uint64  // their checksums, where known
	prepared map[string]string  // parts that prepareEarly has completed, with their inheritance.from
}

// run opens the target and the stage, and calls f to receive and write the tree. The stage stays if a repeated
// download needs it.
func run(t *target, root assemble.Entry, o Options, f func(*update) error) (Result, error) {
	o.Began = cmp.Or(o.Began, time.Now())
	o.Progress = cmp.Or(o.Progress, io.Discard)
	if o.fault == nil {
		o.fault = func() error { return nil }
	}
	u := &update{
		o:         o,
		root:      root,
		target:    t,
		stage:     new(stage),
		umask:     outfile.Umask(),
		buf:       make([]byte, 2*compareSize),
		done:      Result{Out: t.out, IsFolder: t.lone == "", Renamed: t.renamed},
		same:      make(map[string]version),
		sums:      make(map[string]uint64),
		staged:    make(map[string]bool),
		group:     outfile.NewGroup(),
		prepared:  make(map[string]string),
		spellings: make(map[string]spellings),
	}

	defer t.close()
	defer u.stage.close()
	if err := t.open(root, o.DryRun); err != nil {
		return u.done, err
	}

	err := u.openStage()
	if err == nil {
		err = cmp.Or(f(u), u.group.Flush()) // a failure may leave parts open
	}
	if !o.DryRun {
		err = errors.Join(err, u.end(err))
	}
	return u.done, err
}

// isRefused reports whether a first attempt that failed in this way has left nothing that a retry needs: no data, and
// no file to protect.
func (u *update) isRefused(failure error) bool {
	// A single file that goes through the repo can resume from there, so its part only takes space. The journal still
	// matters if it guards an older copy.
	if errno.Is(failure, errno.DiskFull) && u.target.lone != "" && !u.o.InPlace {
		return !HasOlder(u.target.out)
	}

	if errors.As(failure, new(*NameError)) || errors.Is(failure, assemble.ErrUnsuitable) {
		return true
	}
	return len(u.staged) == 0 && (errors.As(failure, new(*SpaceError)) || errors.As(failure, new(*ConflictError)))
}

// end removes the stage of a download that is complete, or was refused at its first attempt.
func (u *update) end(failure error) (err error) {
	// The journal must outlive a download that has kept a file of the user's, or a retry would replace that file.
	complete := failure == nil && len(u.done.Kept) == 0
	if complete || (!u.stage.resumed && u.isRefused(failure)) {
		err = u.stage.remove()
		if errno.Is(err, errno.InUse) { // another program holds the stage open: report it, but do not fail
			u.done.Stages = append(u.done.Stages, u.stage.Stage)
			err = nil
		}
	}

	// The top folder gets its final mode and time last, since the stage may have been inside it.
	if u.target.reopened || u.stage.Reopened || (complete && u.stage.Made) {
		err = errors.Join(err, finishFolder(u.target.top(), &u.root, true))
	}

	if failure != nil && u.target.made {
		u.target.close()
		_ = outfile.Remove(u.target.dir) // only if it is empty
	}
	return err
}

// deliver plans the received tree, and writes it.
func (u *update) deliver(tree []assemble.Entry) ([]step, error) {
	steps, err := u.plan(tree, &u.done)
	if err == nil && !u.o.DryRun {
		err = u.write(steps)
	}
	if err != nil {
		return nil, err
	}

	for _, s := range steps {
		u.done.count(s, u.target.shown(s.at), u.o.DryRun)
	}
	if u.o.History != nil && u.target.lone == "" && !u.o.DryRun {
		u.remember(steps)
	}
	return steps, nil
}

// count adds a step to the result. With list, a step that changes something also goes into Plan.
func (r *Result) count(s step, path string, list bool) {
	var files *int
	switch s.action {
	case create, displace:
		files = &r.New
	case replace:
		files = &r.Replaced
		if s.unprotected {
			r.Unprotected = append(r.Unprotected, path)
		}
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

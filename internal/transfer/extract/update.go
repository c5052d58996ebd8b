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
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
)

// update is one attempt at a download.
type update struct {
	o       Options
	base    Base // empty, except in a Revision
	root    assemble.Entry
	target  *target
	history *History // never nil
	stage   *stage
	umask   fs.FileMode
	buf     []byte
	sparse  outfile.Sparse
	group   *outfile.Group
	done    Result

	spellings map[string]naming.Spellings // by the folder's path on disk

	// By path in the tree:
	same     map[string]Version // older copies that have the entry's bytes
	staged   map[string]bool    // complete files in the stage
	sums     map[string]uint64  // their checksums, where known
	prepared map[string]string  // parts that prepareEarly has completed, with their inheritance.from
}

// run opens the target and the stage, and calls f to receive and write the tree. The stage stays if a repeated
// download needs it.
func run(t *target, root assemble.Entry, o Options, base Base, f func(*update) error) (Result, error) {
	o.Began = cmp.Or(o.Began, time.Now())
	o.Progress = cmp.Or(o.Progress, io.Discard)
	if o.Fault == nil {
		o.Fault = func() error { return nil }
	}
	if o.Existing == Update && t.named {
		o.Existing = Replace
	}
	base.Index = cmp.Or(base.Index, new(Index))
	history := new(History)
	if o.History != nil {
		history = o.History(t.dir)
	}

	u := &update{
		o:         o,
		base:      base,
		root:      root,
		target:    t,
		history:   history,
		stage:     new(stage),
		umask:     outfile.Umask(),
		buf:       make([]byte, 2*compareSize),
		done:      Result{Out: t.out, IsFolder: t.lone == "", Renamed: t.renamed},
		same:      make(map[string]Version),
		sums:      make(map[string]uint64),
		staged:    make(map[string]bool),
		group:     outfile.NewGroup(),
		prepared:  make(map[string]string),
		spellings: make(map[string]naming.Spellings),
	}

	defer t.Close()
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
	if errno.Is(failure, errno.DiskFull) && u.target.lone != "" && !u.stage.InPlace {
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
		err = errors.Join(err, finishFolder(u.target.Top(), &u.root, true))
	}

	if failure != nil && u.target.made {
		u.target.Close()
		_ = outfile.Remove(u.target.dir) // only if it is empty
	}
	return err
}

// deliver plans the received tree, and writes it.
func (u *update) deliver(tree []assemble.Entry) ([]Step, error) {
	steps, err := u.plan(tree, &u.done)
	if err != nil {
		return nil, err
	}
	if err := u.write(steps, nil); err != nil {
		return nil, err
	}

	u.report(steps)
	strays := u.strays(steps)
	err = u.drop(steps, strays)
	if u.o.History != nil {
		u.remember(steps, strays)
	}
	return steps, err
}

// rehearse is deliver for a dry run: it reports the plan, and writes nothing.
func (u *update) rehearse(tree []assemble.Entry) error {
	if u.o.Compare {
		return u.contrast(tree)
	}
	steps, err := u.plan(tree, &u.done)
	if err != nil {
		return err
	}
	u.report(steps)
	return u.drop(steps, u.strays(steps))
}

// report adds the steps to the result.
func (u *update) report(steps []Step) {
	for _, s := range steps {
		u.done.count(s, u.target.shown(s.At), u.o.DryRun)
	}
}

package extract

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/p2pnode/p2pnode/internal/assemble"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Assemble is To without a stream: the node writes the leaves into a stage, and takes those that it can from an older
// copy at out. No name changes before every file is complete, and a file that has not changed is left alone. round
// is the first of the node's plan. Options.Progress is not used.
//
// After an error the stage stays, if it may hold anything. An error that matches assemble.ErrUnsuitable has left
// the target as it was.
func Assemble(ctx context.Context, out string, node assemble.Node, round assemble.Round, o Options) (Result, error) {
	tree := &staged{same: make(map[int]fs.FileInfo)}
	x := newExtraction(tree, o)
	x.staged = tree
	a := &assembly{x: x, node: node, o: o, staged: tree}
	var err error
	switch {
	case round.Root.Type == unixfs.TypeDir:
		err = a.folder(ctx, out, round)
	case round.Root.ID == 0:
		err = fmt.Errorf("%w: the content is an empty file or a link", assemble.ErrUnsuitable)
	default:
		err = a.file(ctx, out, round)
	}
	if err == nil {
		for batch := range slices.Chunk(tree.moved, assemble.OffersMax) {
			_ = node.Keep(ctx, batch) // the download is complete, whether or not it is passed on
		}
	}
	return x.done, explainTarget(out, err)
}

// assembly is the state of one call of Assemble.
type assembly struct {
	*staged
	x     *extraction
	node  assemble.Node
	o     Options
	begun bool // the node has a file of the stage
}

// folder assembles a directory at out.
func (a *assembly) folder(ctx context.Context, out string, round assemble.Round) error {
	h := headerOf(round.Root)
	made, err := a.x.enterRoot(h, out)
	if err != nil {
		return err
	}
	if err = a.open(out, false); err == nil {
		defer a.target.root.Close()
		if a.stage.markMade(made) {
			a.x.folders[0].header = h
		}
		if err = a.fetch(ctx, round); err == nil {
			a.next = 1 // the root is entered
			err = a.x.all()
		}
		err = a.end(err)
	}
	if err = a.x.leaveRoot(err); err != nil && made {
		_ = os.Remove(out) // only if it is empty
	}
	return err
}

// file assembles a single file at out, or in that folder.
func (a *assembly) file(ctx context.Context, out string, round assemble.Round) error {
	x := a.x
	inside, err := x.placeFile(out, a.o.Name)
	if err != nil {
		return err
	}
	if info, err := os.Stat(x.done.Out); err == nil && !info.Mode().IsRegular() || inside && isLink(x.done.Out) {
		return fmt.Errorf("%w: %s is not a regular file", assemble.ErrUnsuitable, x.done.Out)
	}
	if isLink(x.done.Out) {
		x.keep = nil
	}
	if err := a.open(x.done.Out, true); err != nil {
		return err
	}
	x.push("", "", a.target.root, nil) // which closes it
	if err = a.fetch(ctx, round); err == nil {
		a.current = a.entries[0]
		at := place{root: a.target.root, name: a.target.lone, path: x.done.Out}
		err = x.adopt(x.folders[0], at, headerOf(a.current))
	}
	return errors.Join(a.end(err), x.leave())
}

// open opens the target and the stage.
func (a *assembly) open(path string, lone bool) (err error) {
	if a.target, err = openTarget(path, lone); err != nil {
		return fmt.Errorf("%w: %w", assemble.ErrUnsuitable, err)
	}
	if a.stage, err = openStage(a.target.root, a.target.dir, a.o.Ref+"\x00"+a.target.lone); err != nil {
		a.target.root.Close()
		return err
	}
	if a.o.Staging != nil {
		a.o.Staging(a.stage.path)
	}
	return nil
}

// fetch offers files for every round of the plan, and has the node complete them.
func (a *assembly) fetch(ctx context.Context, round assemble.Round) (err error) {
	for {
		if err := a.offer(ctx, round.Files); err != nil {
			return err
		}
		if round.Final {
			a.entries, err = a.node.Fetch(ctx)
			return err
		}
		if round, err = a.node.Plan(ctx); err != nil {
			return err
		}
	}
}

// offer gives the node the older copies of files, and a part for each file that differs from its older copy.
func (a *assembly) offer(ctx context.Context, files []assemble.Entry) error {
	err := a.target.reuse(ctx, a.node, files, false, func(e assemble.Entry, old fs.FileInfo, same bool) {
		if same && a.x.hasAttributes(old, e) {
			a.same[e.ID] = old
		}
	})
	if err != nil {
		return err
	}
	files = slices.DeleteFunc(slices.Clone(files), func(e assemble.Entry) bool { return a.same[e.ID] != nil })
	var need int64
	for _, e := range files {
		need += (max(e.Size-a.stage.sizeOf(e), 0) + clusterSize - 1) / clusterSize * clusterSize
	}
	if free, total := spaceAt(a.stage.path); total > 0 && need > free {
		return &SpaceError{Path: a.x.done.Out, Need: need, Free: free}
	}
	for batch := range slices.Chunk(files, assemble.OffersMax) {
		if err := a.into(ctx, batch); err != nil {
			return err
		}
		a.begun = true
	}
	return nil
}

func (a *assembly) into(ctx context.Context, files []assemble.Entry) error {
	var parts []assemble.Offer
	defer func() { closeAll(parts) }()
	for _, e := range files {
		part, err := a.stage.part(e)
		if err != nil {
			return err
		}
		parts = append(parts, part)
	}
	return a.node.Into(ctx, parts)
}

// end waits for the commits, and removes the stage unless a repeated get needs it. That comes before the root gets
// its time and mode.
func (a *assembly) end(err error) error {
	x := a.x
	if err == nil {
		err = x.pop(1)
		x.folders[0].pending.Wait()
		err = errors.Join(err, x.commits.failure())
	}
	if err == nil && len(x.done.Kept) == 0 || !a.begun && !a.stage.resumed && a.entries == nil {
		return errors.Join(err, a.stage.remove())
	}
	a.stage.close()
	return err
}

// hasAttributes reports whether a file has the mode and time that an entry would give it.
func (x *extraction) hasAttributes(info fs.FileInfo, e assemble.Entry) bool {
	return (e.Mode == 0 || info.Mode().Perm() == e.Mode&^x.umask) && (e.Time == nil || info.ModTime().Equal(e.ModTime()))
}

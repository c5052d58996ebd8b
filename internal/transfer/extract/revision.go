package extract

import (
	"cmp"
	"context"
	"io/fs"
	"iter"
	"maps"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

// A Base describes a folder whose owner keeps an index of it.
type Base struct {
	Index *Index
	// StageDir is the folder that holds the stage. Default: the target.
	StageDir string
	// Select, unless nil, returns the entries of a checked tree that are to be planned. It gives Held entries their type.
	Select func(tree []assemble.Entry, notes *Result) []assemble.Entry
	// Shelve must move a replaced or deleted file out of the stage.
	Shelve func(file Displaced, notes *Result) error
}

// Displaced is a file or link that a Revision has taken out of the folder.
type Displaced struct {
	At     string       // its former path
	Place  outdir.Place // in the stage
	Info   fs.FileInfo
	Edited bool // no Revision has written its bytes to that path
}

// A Revision is a download in place that brings an indexed folder to another version. Its caller takes the steps:
// Receive, Write, and then Written for the new index.
type Revision struct{ a *assembly }

// Revise opens the stage of the folder dir, and calls f to take the steps. first is the first round of the node's plan,
// whose root must be a folder. Options.InPlace and Options.Existing are ignored.
func Revise(dir string, node assemble.Node, first assemble.Round, o Options, base Base, f func(Revision) error) (Result, error) {
	o.InPlace = true
	o.Existing = shelve
	t, err := locate(dir, first.Root, o)
	if err != nil {
		return Result{}, err
	}

	return run(t, first.Root, o, base, func(u *update) error {
		origins := byPath{index: u.base.Index, stage: u.stage, buf: u.buf}
		return f(Revision{&assembly{update: u, node: node, first: first, origins: origins}})
	})
}

// Receive stages the files that differ, and returns the plan. It fails if any file is missing, since a version is taken
// whole or not at all.
func (r Revision) Receive(ctx context.Context) ([]Step, error) {
	got, err := r.a.receiveInPlace(ctx)
	if err = cmp.Or(err, got.lost); err != nil {
		return nil, err
	}
	return r.a.plan(got.tree, &r.a.done)
}

// StagedPaths returns the paths that the journal lists. Before Write, they are those of interrupted attempts.
func (r Revision) StagedPaths() iter.Seq[string] { return maps.Keys(r.a.stage.versions) }

// Write deletes paths in the given order, and carries out the steps. It changes a step that the user has got in the way
// of; see Step.Delivers.
func (r Revision) Write(ctx context.Context, steps []Step, deletions []string) error {
	if err := r.a.write(steps, deletions); err != nil {
		return err
	}
	r.a.report(steps)
	r.a.serveInPlace(ctx, steps)
	return nil
}

// Written returns the index entry of a step that has delivered its entry.
func (r Revision) Written(s Step) *Indexed {
	e := &Indexed{Cid: s.Cid.KeyString(), Type: s.Type, Version: r.a.written(s), Mode: s.Mode, Private: s.Private, Sent: !s.Unsent}
	if s.At != string(s.Path) {
		e.TreePath = string(s.Path)
	}
	return e
}

// Exists reports whether the folder has a file, folder or link at a path.
func (r Revision) Exists(at string) bool {
	_, _, err := r.a.target.Find(at)
	return err == nil
}

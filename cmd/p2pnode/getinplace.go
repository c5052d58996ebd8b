package main

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"sync"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/app/config"
	"github.com/p2pnode/p2pnode/internal/assemble"
	"github.com/p2pnode/p2pnode/internal/extract"
)

// errTwoCopies ends a stream whose content does not fit into both the repo and the target.
var errTwoCopies = errors.New("no space for two copies")

// receipt is one download to a path. It is streamed from the repo, or assembled in place.
type receipt struct {
	a     *app
	b     *backend
	ref   control.Ref
	out   string
	name  string // of a single file
	o     getOptions
	keep  func() func(fs.FileInfo) bool // records the get at its first call; see resumption.begin
	meter *meter
	stage stageRecord // zero until there is one
	cause error       // why it was not assembled; or nil
}

// receive downloads ref to out.
func (a *app) receive(ctx context.Context, b *backend, ref, out, name string, resume *resumption, o getOptions) (extract.Result, error) {
	r := &receipt{a: a, b: b, ref: control.Ref{Ref: ref, Timeout: o.timeout}, out: out, name: name, o: o, meter: a.meter("get")}
	r.keep = sync.OnceValue(func() func(fs.FileInfo) bool { return resume.begin(out, o.foreign) })
	r.o.inPlace = o.inPlace || o.temporary || hasStage(o.repo, ref, resume.file)
	r.stage.Target = resume.file
	done, err := r.run(ctx)
	r.meter.end()
	if r.cause != nil && o.inPlace {
		a.note("%s; the download went through the repo", display(r.cause.Error()))
	}
	if _, gone := os.Lstat(r.stage.Path); gone == nil {
		a.note("the received data is in %s; repeat the command to resume, or delete that folder", display(r.stage.Path))
	} else if r.stage.Path != "" {
		r.stage.forget(o.repo)
	}
	if err == nil && len(done.Kept) == 0 || done.InPlace { // the next run must replace what is half written in place
		resume.finish()
	}
	return done, err
}

// run asks for a plan only where it may need one, since that takes longer than the start of a stream.
func (r *receipt) run(ctx context.Context) (extract.Result, error) {
	if !r.o.inPlace && !extract.HasOlder(r.out) {
		done, err := r.stream(ctx, r.meter, r.fitsTwice)
		if err != errTwoCopies {
			return done, err
		}
		r.o.inPlace = true
	}
	done, prefetched, err := r.assemble(ctx)
	switch {
	case errors.Is(err, assemble.ErrUnsuitable):
		r.cause = err
	case err != nil || r.o.inPlace:
		return done, err
	case prefetched:
		return r.stream(ctx, io.Discard, nil)
	}
	r.meter.bytes.Store(0)
	return r.stream(ctx, r.meter, nil)
}

func (r *receipt) options() extract.Options {
	return extract.Options{Name: r.name, Symlinks: r.o.symlinks, Keep: r.keep(), Ref: r.ref.Ref}
}

// stream writes the content from the repo. The error is errTwoCopies if fits, unless nil, refuses its size.
func (r *receipt) stream(ctx context.Context, progress io.Writer, fits func(size int64) bool) (extract.Result, error) {
	return fetchTree(ctx, r.b, r.ref, r.meter, func(tree *control.Tree) (extract.Result, error) {
		if fits != nil && !fits(tree.Total()) {
			return extract.Result{}, errTwoCopies
		}
		o := r.options()
		o.Progress = progress
		return extract.To(r.out, tree, o)
	})
}

func (r *receipt) fitsTwice(size int64) bool {
	if c, err := config.Load(r.o.repo); err == nil && c.StorageBytes() > 0 && size > c.StorageBytes() {
		return false
	}
	return extract.FitsTwice(r.o.repo, r.out, size)
}

// assemble writes the content in place if that is wanted or needed, and otherwise prepares the stream.
func (r *receipt) assemble(ctx context.Context) (done extract.Result, prefetched bool, err error) {
	id, unwatch := watch(ctx, r.b, r.meter)
	defer unwatch()
	show := func(done, total int64) {
		r.meter.bytes.Store(min(done, total))
		r.meter.total.Store(total)
	}
	err = r.b.Assemble(ctx, r.ref, id, show, func(node assemble.Node) error {
		round, err := node.Plan(ctx)
		if err != nil {
			return err
		}
		o := r.options()
		if r.o.inPlace = r.o.inPlace || !r.fitsTwice(round.Size); !r.o.inPlace {
			prefetched, err = extract.Prefetch(ctx, r.out, r.name, node, round)
			done.Bytes = round.Size
			return err
		}
		o.Staging = func(path string) {
			r.stage.Cid, r.stage.Ref, r.stage.Path = round.Cid.String(), r.ref.Ref, path
			r.stage.save(r.o.repo)
		}
		done, err = extract.Assemble(ctx, r.out, node, round, o)
		return err
	})
	if err == nil {
		show(done.Bytes, done.Bytes)
	}
	return done, prefetched, err
}

package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

// errTwoCopies ends a stream whose content does not fit into both the repo and the target.
var errTwoCopies = errors.New("no space for two copies")

// receipt is one download to a path. Its files come as a stream from the repo, or are assembled by the node.
type receipt struct {
	b     *backend
	ref   control.Ref
	repo  string
	out   string
	o     extract.Options
	meter *meter
	cause error // why it was not assembled; or nil
}

// receive downloads ref to out.
func (a *app) receive(ctx context.Context, b *backend, ref, out, name string, o getOptions) (extract.Result, error) {
	r := &receipt{b: b, ref: control.Ref{Ref: ref, Timeout: o.timeout}, repo: o.repo, out: out}
	r.o = extract.Options{Name: name, Symlinks: o.symlinks, DryRun: o.dryRun, Spare: o.repo,
		Record: extract.Record{Ref: ref, Cid: ref, Sender: o.sender, Named: o.out != "", InPlace: o.inPlace || o.temporary, Began: a.started}}
	earlier := a.allStages()
	former, began := formerRecord(o.repo, ref, out)
	if former != "" {
		r.o.Began = began
	} else if o.foreign {
		if err := checkGiven(out, r.o.Record); err != nil {
			return extract.Result{}, err
		}
	}
	// Repeating a command in another folder is no consent to replace files there.
	elsewhere := func(s stageLink) bool { return s.Ref == ref && !s.Named && !r.o.Named && !s.isAt(out) }
	if o.noReplace {
		r.o.Existing = extract.Skip
	} else if o.foreign || slices.ContainsFunc(earlier, elsewhere) {
		r.o.Existing = extract.KeepBoth
	}
	link := stageLink{repo: o.repo}
	r.o.Staging = func(path string) {
		link.Record, link.Path = r.o.Record, path
		link.save()
		_ = os.Remove(former) // the journal replaces it
	}
	r.meter = a.meter("get")
	done, err := r.run(ctx, slices.ContainsFunc(earlier, func(s stageLink) bool { return s.isAt(out) }))
	if r.meter.end(); r.cause != nil && o.inPlace {
		a.note("%s; the download went through the repo", r.cause)
	}
	isOurs := func(s stageLink) bool { return s.Path == link.Path }
	if e := control.Explain(err); e != nil && e.Code == control.CodeCorrupt && e.Hint == "" && !slices.ContainsFunc(earlier, isOurs) {
		_ = extract.RemoveStage(link.Path) // malformed content has no remedy, so there is nothing to resume
	}
	for _, s := range earlier {
		if isOurs(s) && s.repo != link.repo {
			s.forget()
			s.dropRepo()
		}
		if isOurs(s) && s.Ref != ref {
			a.note("this download has taken over the unfinished one of %s", s.Ref)
			_, _ = b.RemoveDownload(ctx, s.Cid) // else it expires
		}
	}
	for _, path := range done.Stages {
		a.note("%s belongs to another unfinished download; see p2pnode downloads ls", path)
	}
	if _, gone := os.Lstat(link.Path); gone == nil {
		a.note("the received data is in %s; repeat the command to resume, or delete that folder", link.Path)
	} else if link.Path != "" {
		link.forget()
	}
	return done, err
}

// run asks the node for a plan only where it may need one, since that takes longer than the start of a stream.
func (r *receipt) run(ctx context.Context, resumes bool) (extract.Result, error) {
	if !r.o.InPlace && !r.o.DryRun && !resumes && !extract.HasOlder(r.out) {
		done, err := r.stream(ctx, r.fitsTwice)
		if r.o.InPlace = err == errTwoCopies; !r.o.InPlace && (err == nil || control.Explain(err).Reason != assemble.ReasonLost || !done.IsFolder) {
			return done, err
		}
	}
	done, err := r.assemble(ctx)
	if !errors.Is(err, assemble.ErrUnsuitable) {
		return done, err
	}
	r.cause, r.o.InPlace = err, false
	r.meter.bytes.Store(0)
	return r.stream(ctx, func(int64) bool { return true })
}

// stream writes the content from the repo. The error is errTwoCopies if fits refuses its size.
func (r *receipt) stream(ctx context.Context, fits func(size int64) bool) (extract.Result, error) {
	return fetchTree(ctx, r.b, r.ref, r.meter, func(tree *control.Tree) (extract.Result, error) {
		if !fits(tree.Total()) {
			return extract.Result{}, errTwoCopies
		}
		r.o.Progress, r.o.Cid = r.meter, cmp.Or(tree.Cid(), r.o.Cid)
		return extract.To(r.out, tree, r.o)
	})
}

func (r *receipt) fitsTwice(size int64) bool {
	if c, err := config.Load(r.repo); err == nil && c.StorageBytes() > 0 && size > c.StorageBytes() {
		return false
	}
	return extract.FitsTwice(r.repo, r.out, size)
}

// assemble has the node write the files, in place if that is wanted or needed.
func (r *receipt) assemble(ctx context.Context) (done extract.Result, err error) {
	id, unwatch := watch(ctx, r.b, r.meter)
	defer unwatch()
	show := func(done, total int64) {
		r.meter.bytes.Store(min(done, total))
		r.meter.total.Store(total)
	}
	err = assemble.Of(r.b)(ctx, r.ref, id, show, func(node assemble.Node) error {
		round, err := node.Plan(ctx)
		if err != nil {
			return err
		}
		r.o.Cid, r.o.InPlace = round.Cid.String(), r.o.InPlace || !r.fitsTwice(round.Size)
		done, err = extract.Assemble(ctx, r.out, node, round, r.o)
		return err
	})
	if err == nil {
		show(done.Bytes, done.Bytes)
	}
	return done, err
}

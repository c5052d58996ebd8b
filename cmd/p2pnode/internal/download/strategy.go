package download

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

// largeFileMin is the size in bytes from which the node writes a file itself. That saves the copies through the control
// socket and lets the file system clone, but wastes the tar's first blocks.
const largeFileMin = 256 << 20

// matchedSizeMin is the size in bytes from which the differences of a single file are worth their round trips.
const matchedSizeMin = 16 << 10

// run downloads as a tar, or by a job of the node, for which extract.Assemble chooses the strategy. It prefers a tar
// where nothing speaks against one, since the plan of a job takes longer than the start of a tar.
func (d *download) run(ctx context.Context) (extract.Result, error) {
	inPlace := d.InPlace || d.Temporary
	resumes := slices.ContainsFunc(d.earlier, func(s Stage) bool { return s.isAt(d.Out) })
	if inPlace || d.DryRun || resumes || len(d.Seeds) > 0 || len(d.Only.Patterns) > 0 || extract.HasOlder(d.Out) {
		return d.byJobOrTar(ctx, inPlace)
	}

	// Only the tar's header tells the sizes.
	tar, err := OpenTar(ctx, d.Client, d.ref(), d.Only, d.meter)
	if err != nil {
		return extract.Result{}, err
	}
	needsInPlace := !d.fitsTwice(tar.Total())
	if needsInPlace || tar.Data.Size >= largeFileMin {
		tar.Close()
		return d.byJobOrTar(ctx, needsInPlace)
	}

	// A tar ends at the first file that no peer has. A job delivers the rest of the folder.
	done, err := d.asTar(tar)
	if err != nil && done.IsFolder && control.Explain(err).Reason == assemble.ReasonLost {
		return d.byJobOrTar(ctx, false)
	}
	return done, err
}

// byJobOrTar falls back to a tar of any size if the node cannot write the files. It may be the daemon of another
// user, or Out may be a pipe.
func (d *download) byJobOrTar(ctx context.Context, inPlace bool) (extract.Result, error) {
	done, err := d.byJob(ctx, inPlace)
	if !errors.Is(err, assemble.ErrUnsuitable) {
		return done, err
	}

	d.unsuitable = err
	d.meter.Show(0, 0)
	tar, err := OpenTar(ctx, d.Client, d.ref(), d.Only, d.meter)
	if err != nil {
		return extract.Result{}, err
	}
	return d.asTar(tar)
}

// asTar writes the files of a tar, and closes it.
func (d *download) asTar(tar *Tar) (extract.Result, error) {
	defer tar.Close()
	defer func() { d.fetched += tar.Fetched() }()
	d.root = cmp.Or(tar.Cid(), d.root)
	return extract.FromTar(d.Out, tar, d.options(false))
}

// byJob has the node write the files: in place if that is asked for, or if two copies do not fit.
func (d *download) byJob(ctx context.Context, inPlace bool) (done extract.Result, err error) {
	id, unwatch := d.meter.Watch(ctx)
	defer unwatch()

	// The function is called again if the daemon restarts.
	err = assemble.Of(d.Client)(ctx, d.ref(), id, d.jobOptions(), d.meter.Show, func(node assemble.Node) error {
		if job, ok := node.(interface{ Fetched() int64 }); ok {
			defer func() { d.fetched += job.Fetched() }()
		}
		first, err := node.Plan(ctx)
		if err != nil {
			return err
		}
		d.root = first.Cid.String()
		inPlace = inPlace || !d.fitsTwice(first.Size)
		done, err = extract.Assemble(ctx, d.Out, node, first, d.options(inPlace))
		return err
	})
	if err == nil {
		d.meter.Show(done.Bytes, done.Bytes)
	}
	return done, err
}

// jobOptions tells the node which blocks it may not need.
func (d *download) jobOptions() assemble.Options {
	hasOlder := extract.HasOlder(d.Out)
	// Inner nodes come from the repo, or are rebuilt from the files of an earlier download.
	mayHaveNodes := !d.Temporary || len(d.historyOf(d.Out).Origins) > 0
	if info, err := os.Stat(d.Out); err == nil && !info.IsDir() && info.Size() <= block.SizeMax {
		mayHaveNodes = false // an update would fetch the file's only block by CID, which cannot resume
	}

	o := assemble.Options{Update: hasOlder && mayHaveNodes, Sender: d.issuer(), Only: d.Only}
	o.Sparing = d.DryRun || (d.Existing == extract.Skip && hasOlder) || d.mayBeOneLeaf()
	if d.Temporary && !d.DryRun && !hasOlder && len(d.Seeds) == 0 && len(d.Only.Patterns) == 0 {
		o.Eager = len(extract.StagesIn(d.Out))+len(extract.StagesIn(filepath.Dir(d.Out))) == 0
	}
	return o
}

// mayBeOneLeaf reports whether an older version is a single file in one block. The root must then not be fetched for the
// plan, since that would leave no differences to fetch.
func (d *download) mayBeOneLeaf() bool {
	isOneLeaf := func(s extract.Seed) bool {
		info, err := os.Stat(s.Path)
		return err == nil && info.Mode().IsRegular() && info.Size() >= matchedSizeMin && info.Size() <= block.SizeMax
	}
	return isOneLeaf(extract.Seed{Path: d.filePath()}) || slices.ContainsFunc(d.Seeds, isOneLeaf)
}

// issuer returns the peer that has issued the download's ticket, if it has one.
func (d *download) issuer() peer.ID {
	id, _ := peer.Decode(d.Sender) // a name is no peer
	return id
}

// options returns the request's options for one attempt.
func (d *download) options(inPlace bool) extract.Options {
	o := d.Options
	o.Cid = d.root
	o.InPlace = inPlace
	o.History = d.historyOf
	o.Progress = d.meter
	o.Staging = func(path string) { d.linkStage(o.Record, path) }
	return o
}

func (d *download) ref() control.Ref {
	return control.Ref{Ref: d.Ref, Timeout: d.Timeout, Sender: cmp.Or(d.issuer().String(), adapter.Anyone)}
}

// fitsTwice reports whether the repo and the destination both have room for size bytes.
func (d *download) fitsTwice(size int64) bool {
	if c, err := config.Load(d.Repo); err == nil && c.StorageBytes() > 0 && size > c.StorageBytes() {
		return false
	}
	return extract.FitsTwice(d.Repo, d.Out, size)
}

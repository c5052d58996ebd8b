package files

import (
	"context"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

// roomCheckSizeMin is in bytes: a smaller share fails within its first batch anyway.
const roomCheckSizeMin = 8 << 20

// lendSizeMin is the size in bytes from which a copy is faster if the node reads the file itself.
const lendSizeMin = 16 << 20

func inPlaceFlag(f *pflag.FlagSet, p *bool) {
	f.BoolVar(p, "in-place", false, "serve the files from where they are instead of copying them; they must then stay unchanged")
}

// errNotInPlace refuses a stream, which cannot be read twice.
func errNotInPlace(name string) error {
	err := env.Usage("--in-place needs a file or directory, and %s is a stream", name)
	err.Hint = "omit --in-place to store a copy"
	return err
}

// withInPlaceHint names --in-place in the error of a copy that does not fit.
func withInPlaceHint(err error) error {
	e := control.Explain(err)
	if e == nil || e.Code != control.CodeFull {
		return err
	}
	e.Hint += "; to serve the files from where they are, without a copy, use --in-place"
	return e
}

// checkRoom refuses a share whose copy cannot fit, before anything is written.
func (a *app) checkRoom(ctx context.Context, b *env.Backend, sources []scan.Source, base string, o addOptions) error {
	if o.Share == nil || o.InPlace {
		return nil
	}
	private, err := a.private()
	if err != nil {
		return err
	}
	p := scan.New(scan.Options{Private: private, Mode: o.mode, Mtime: o.mtime, NeededModes: o.Share != nil})
	total := int64(0)
	for _, s := range sources {
		total += p.Size(s)
	}
	if total < roomCheckSizeMin {
		return nil
	}

	// If the full size does not fit, the repo may already have much of the content. The second check lets the node
	// estimate that from samples, which cost reads.
	if err := b.CheckRoom(ctx, total); err == nil || control.Explain(err).Code != control.CodeFull {
		return err
	}
	if err := b.CheckRoom(ctx, total, p.Sample(ctx, sources, total)...); err != nil {
		return fmt.Errorf("share %s (%s): %w", base, env.Size(total), err)
	}
	return nil
}

// filesOf returns the files of an in-place root, and warns of those that cannot be served.
func (a *app) filesOf(ctx context.Context, b *env.Backend, root string, inPlace bool) (*node.InPlaceFiles, error) {
	if !inPlace || (a.Quiet && !a.JSON) {
		return nil, nil
	}
	files, err := b.InPlace(ctx, root)
	for _, p := range files.Problems[:min(len(files.Problems), env.NamesShown)] {
		a.Note("%s cannot be served in full: %s: %s", root, env.Display(p.Path), p.Error)
	}
	if more := len(files.Problems) - env.NamesShown; more > 0 {
		a.Note("%s lacks %d more; to list them: p2pnode verify", root, more)
	}
	return &files, err
}

// noteCopy warns if --in-place has saved no space, because the repo had the content before.
func (a *app) noteCopy(ctx context.Context, b *env.Backend, root control.Item, name string, o control.AddOptions) {
	if !o.InPlace || o.OnlyHash || a.Quiet {
		return
	}
	if files, err := b.InPlace(ctx, root.Cid); err == nil && files.Copied > 0 {
		a.Note("the repo already has a copy of %s of %s, and the copy stays; to free it, remove its pins and shares "+
			"(p2pnode pin rm CID, p2pnode shares rm CID), run p2pnode gc, and repeat this command", env.Size(files.Copied), env.Display(name))
	}
}

// placeField is the last field of an in-place root in a listing. A root whose blocks were all copied since has none.
func placeField(files *node.InPlaceFiles) []string {
	switch {
	case files == nil || files.Files == 0:
		return nil
	case len(files.Problems) > 0:
		return []string{"in place, incomplete: " + files.Path}
	}
	return []string{"in place: " + files.Path}
}

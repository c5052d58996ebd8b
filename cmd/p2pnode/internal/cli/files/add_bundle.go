package files

import (
	"archive/tar"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/filename"
)

const (
	// stdinName is the name of standard input in a bundle.
	stdinName = "stdin"
	// stemSizeMax bounds the part of a bundle's default name that comes from a file, in bytes: it lengthens the ticket.
	stemSizeMax = 40
)

// addBundle adds a folder that holds all paths. One path that cannot be read fails all of it.
func (a *app) addBundle(ctx context.Context, b *env.Backend, paths []string, o addOptions) (root control.Item, left scan.LeftOut, err error) {
	sources, names := make([]scan.Source, len(paths)), make([]string, len(paths))
	for i, path := range paths {
		if path == "-" && o.InPlace {
			return root, left, errNotInPlace("standard input")
		}
		if path == "-" {
			names[i] = stdinName
			if sources[i].Stream, err = checked(a.Stdin); err != nil {
				return root, left, err
			}
			continue
		}
		if sources[i], _, err = a.source(path, o.contentFlags); err != nil {
			return root, left, err
		}
		names[i] = cmp.Or(strings.Trim(filepath.ToSlash(shareName(path)), "/"), "root")
		if sources[i].Path == "" && o.InPlace {
			return root, left, errNotInPlace(path)
		}
		if sources[i].Path == "" {
			pipe, err := os.Open(path)
			if err != nil {
				return root, left, err
			}
			defer pipe.Close()
			sources[i].Stream = pipe
		}
	}

	for i, name := range scan.Distinct(names) {
		sources[i].Name = name
		if name != names[i] {
			a.Note("renamed %s to %s in the bundle: another path has the same name", paths[i], name)
		}
	}

	if !o.InPlace {
		defer func() { err = withInPlaceHint(err) }()
	}
	if err := a.checkRoom(ctx, b, sources, o.Name, o); err != nil {
		return root, left, err
	}
	return a.addTree(ctx, b, sources, o.Name, o, func(p *scan.Packer, t *tar.Writer) error { return p.PackBundle(ctx, t, sources) })
}

// withoutRepeats drops the paths that were named before, as overlapping patterns of a shell do.
func withoutRepeats(paths []string) (once []string) {
	seen := make(map[string]bool, len(paths))
	for _, path := range paths {
		key := path
		if abs, err := filepath.Abs(path); err == nil && path != "-" {
			key = abs
		}
		if !seen[key] {
			once = append(once, path)
		}
		seen[key] = true
	}
	return once
}

// bundleName is the default name of a bundle, such as IMG_1-and-2-more. It is never hidden, which get refuses.
func bundleName(paths []string) string {
	stem, _ := filename.Split(shareName(paths[0]))
	stem = cmp.Or(strings.TrimLeft(strings.ToValidUTF8(stem[:min(len(stem), stemSizeMax)], ""), `.-/\`), "files")
	if len(paths) == 1 {
		return stem + "-bundle"
	}
	return fmt.Sprintf("%s-and-%d-more", stem, len(paths)-1)
}

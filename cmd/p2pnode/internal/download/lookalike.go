package download

import (
	"context"
	"slices"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/filename"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Respell returns a path as its folders spell it, if that differs from how it was typed. Each name selects the entry
// with the same bytes, or else the only one that looks the same.
func Respell(ctx context.Context, c *control.Client, typed control.Ref) (ref string, differs bool) {
	wanted, err := unixfs.ParsePath(typed.Ref)
	if err != nil {
		return "", false
	}

	found := unixfs.Path{Root: wanted.Root}
	for _, name := range wanted.Segments {
		spelled, ok := spellingIn(ctx, c, control.Ref{Ref: found.String(), Timeout: typed.Timeout}, name)
		if !ok {
			return "", false
		}
		found.Segments = append(found.Segments, spelled)
	}
	return found.String(), !slices.Equal(found.Segments, wanted.Segments)
}

func spellingIn(ctx context.Context, c *control.Client, folder control.Ref, name string) (spelled string, found bool) {
	key := filename.Key(name)
	lookalikes := 0
	for entry, err := range c.List(ctx, folder) {
		switch {
		case err != nil:
			return "", false
		case entry.Name == name:
			return name, true
		case filename.Key(entry.Name) == key:
			spelled = entry.Name
			lookalikes++
		}
	}
	return spelled, lookalikes == 1
}

package kuborpc

import (
	"context"

	"github.com/p2pnode/p2pnode/unixfs"
)

func (s *server) nameCommands() map[string]command { return nil }

// resolveName turns /ipns/NAME/a/b into a path below a CID.
func (s *server) resolveName(context.Context, string) (unixfs.Path, error) {
	return unixfs.Path{}, unsupported("/ipns/ paths")
}

// Package dag walks the blocks of a DAG.
package dag

import (
	"errors"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// HasNoLinks reports whether a block is not there, or is nothing that links to others.
func HasNoLinks(err error) bool {
	return errors.Is(err, block.ErrNotFound) || errors.As(err, new(*codec.CodecError)) || errors.As(err, new(*codec.FormatError))
}

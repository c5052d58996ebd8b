package redial

import (
	"errors"

	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"
)

// Unsupported reports whether a stream has failed because the peer lacks its protocol, so a retry is pointless.
func Unsupported(err error) bool { return errors.Is(err, multistream.ErrNotSupported[protocol.ID]{}) }

//go:build !linux || android

package localuser

import (
	"errors"
	"net/netip"
)

// Supported reports whether Of works on this system. Android forbids Linux's query to apps.
const Supported = false

// Of returns errors.ErrUnsupported.
func Of(client, server netip.AddrPort) (uid int, err error) { return 0, errors.ErrUnsupported }

//go:build !linux

package reach

import "errors"

// freeze is never reached here: labs need Linux.
func freeze(int, bool) error { return errors.ErrUnsupported }

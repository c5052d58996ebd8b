//go:build !linux

package reflink

import (
	"errors"
	"os"
)

// Likely is false on this system.
func Likely(string) bool { return false }

// Clone fails on this system.
func Clone(_ *os.File, _ int64, _ *os.File, _, _ int64) error { return errors.ErrUnsupported }

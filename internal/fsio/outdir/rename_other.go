//go:build !linux

package outdir

import "errors"

// Exchange swaps two files at once. The error is errors.ErrUnsupported where the system cannot.
func Exchange(_, _ Place) error { return errors.ErrUnsupported }

func renameExclusive(_, _ Place) error { return errors.ErrUnsupported }

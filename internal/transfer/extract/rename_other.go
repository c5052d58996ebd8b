//go:build !linux

package extract

import "errors"

func exchange(_, _ place) error        { return errors.ErrUnsupported }
func renameExclusive(_, _ place) error { return errors.ErrUnsupported }

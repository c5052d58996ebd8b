//go:build !linux

package connstats

import "errors"

// BBRAllowed reports whether this process may ask for BBR, which only Linux offers for single sockets.
func BBRAllowed() bool { return false }

func congestionControl(uintptr) (string, error) { return "", errors.ErrUnsupported }

func setCongestionControl(uintptr, string) error { return errors.ErrUnsupported }

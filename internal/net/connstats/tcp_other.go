//go:build !linux && !darwin && !windows

package connstats

import "errors"

func tcpStats(uintptr) (Stats, error) { return Stats{}, errors.ErrUnsupported }

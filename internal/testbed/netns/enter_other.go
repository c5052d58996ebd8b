//go:build !linux

package netns

import (
	"errors"
	"net/netip"
	"os"
)

func enter(netip.Prefix, int) (*os.File, error) {
	return nil, &UnavailableError{errors.New("only Linux has them")}
}

func follow(*Host) error { return errors.ErrUnsupported }

func configure(netip.Prefix, int) error { return errors.ErrUnsupported }

func routeWithCubic(netip.Addr, bool) error { return errors.ErrUnsupported }

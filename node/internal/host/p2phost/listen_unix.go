//go:build unix

package p2phost

import (
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// claim listens on a port exclusively, which fails if another program has it, and then lets this process share it.
func claim(network, addr string) (net.Listener, error) {
	l, err := net.Listen(network, addr)
	if err != nil {
		return nil, err
	}
	var shared error
	raw, err := l.(syscall.Conn).SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			shared = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
		})
	}
	if err := errors.Join(err, shared); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

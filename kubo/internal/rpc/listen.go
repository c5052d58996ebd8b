package rpc

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// Listen listens on "host:port", where an empty host is loopback, or on "unix:PATH". The socket is open to the
// process's user and group.
func Listen(addr string) (net.Listener, error) {
	if path, ok := strings.CutPrefix(addr, "unix:"); ok {
		return listenUnix(path)
	}
	if strings.HasPrefix(addr, ":") {
		addr = "127.0.0.1" + addr
	}
	return net.Listen("tcp", addr)
}

func listenUnix(path string) (net.Listener, error) {
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() == fs.ModeSocket {
		conn, err := net.Dial("unix", path)
		if err == nil {
			return nil, errors.Join(fmt.Errorf("listen on %s: another program listens there", path), conn.Close())
		}
		_ = os.Remove(path) // left by a crash; Listen reports if it stays
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	outfile.Restrict(path)
	if err := os.Chmod(path, 0o660); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// IsLocal reports whether only this machine can reach a listener at addr.
func IsLocal(addr net.Addr) bool {
	tcp, ok := addr.(*net.TCPAddr)
	return !ok || tcp.IP.IsLoopback()
}

package localuser

import (
	"io"
	"net"
	"net/netip"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func listen(t *testing.T, addr string) net.Listener {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Skip(err) // a machine without IPv6
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func accept(t *testing.T, l net.Listener) net.Conn {
	c, err := l.Accept()
	check(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func end(a net.Addr) netip.AddrPort { return a.(*net.TCPAddr).AddrPort() }

func wantSelf(t *testing.T, state string, server net.Conn) {
	t.Helper()
	if uid, err := Of(end(server.RemoteAddr()), end(server.LocalAddr())); err != nil || uid != os.Geteuid() {
		t.Errorf("%s: user %d, %v", state, uid, err)
	}
}

func TestSocketHasAUserUntilItIsClosed(t *testing.T) {
	for _, addr := range []string{"127.0.0.1:0", "127.0.0.2:0", "[::1]:0"} {
		t.Run(addr, func(t *testing.T) {
			l := listen(t, addr)
			client, err := net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
			check(t, err)
			server := accept(t, l)
			wantSelf(t, "open", server)

			check(t, client.CloseWrite())
			_, err = io.ReadAll(server)
			check(t, err)
			wantSelf(t, "half closed", server)

			for _, c := range []net.Conn{client, server} { // the second leads to TIME_WAIT
				check(t, c.Close())
				if uid, err := Of(end(server.RemoteAddr()), end(l.Addr())); err != errNoSocket {
					t.Errorf("closed: user %d, %v", uid, err)
				}
			}
		})
	}
}

// Java reaches IPv4 through IPv6 sockets, and curl --interface binds to a device.
func TestMappedAndBoundClient(t *testing.T) {
	l := listen(t, "127.0.0.1:0")
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_STREAM, 0)
	if err != nil {
		t.Skip(err)
	}
	defer unix.Close(fd)
	check(t, unix.BindToDevice(fd, "lo"))
	to := end(l.Addr())
	check(t, unix.Connect(fd, &unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())}))
	wantSelf(t, "mapped", accept(t, l))
}

func TestListenerIsNoClient(t *testing.T) {
	a, b := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0")
	if uid, err := Of(end(a.Addr()), end(b.Addr())); err != errNoSocket {
		t.Errorf("user %d, %v", uid, err)
	}
}

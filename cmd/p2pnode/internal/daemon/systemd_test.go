package daemon

import (
	"net"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/p2pnode/p2pnode/node"
)

// systemd hears on a datagram socket, which Windows has not.
func TestNotify(t *testing.T) {
	if runtime.GOOS == "windows" {
		return
	}
	t.Setenv("NOTIFY_SOCKET", "")
	notify("READY=1") // to nobody
	path := filepath.Join(t.TempDir(), "s")
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	notify("READY=1")
	hears := func(want string) {
		t.Helper()
		buf := make([]byte, 64)
		n, err := c.Read(buf)
		if err != nil || string(buf[:n]) != want {
			t.Errorf("heard %q, %v, want %q", buf[:n], err, want)
		}
	}
	hears("READY=1")
	node, err := openTold(t.Context(), node.Options{Offline: true})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	hears("EXTEND_TIMEOUT_USEC=60000000")
}

//go:build unix

package fdpass

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func socketPair() (net.Conn, net.Conn) {
	fds := must.Get(syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0))
	a, b := os.NewFile(uintptr(fds[0]), ""), os.NewFile(uintptr(fds[1]), "")
	defer a.Close()
	defer b.Close()
	return must.Get(net.FileConn(a)), must.Get(net.FileConn(b))
}

func TestFilesArriveInOrder(t *testing.T) {
	dir := t.TempDir()
	const files = 3 * Window
	for name, pair := range map[string]func() (net.Conn, net.Conn){"socket": socketPair, "pipe": Pipe} {
		a, b := pair()
		from, to := must.Get(New(a)), must.Get(New(b))
		sent := make(chan error, 1)
		go func() {
			var err error
			for i := 0; i < files && err == nil; i++ {
				f := must.Get(os.Create(filepath.Join(dir, strconv.Itoa(i))))
				err = errors.Join(f.Truncate(int64(i)), from.Send(t.Context(), f))
			}
			sent <- err
		}()
		for i := range files {
			f := must.Get(to.Receive(t.Context(), "x"))
			if size := must.Get(f.Stat()).Size(); size != int64(i) {
				t.Fatalf("%s: file %d arrived as number %d", name, size, i)
			}
			f.Close()
		}
		if err := errors.Join(<-sent, from.Close()); err != nil {
			t.Fatal(err)
		}
		if _, err := to.Receive(t.Context(), "x"); err == nil {
			t.Errorf("%s: a file after the end", name)
		}
		to.Close()
	}
}

func TestSendWaitsForTheReceiver(t *testing.T) {
	for name, pair := range map[string]func() (net.Conn, net.Conn){"socket": socketPair, "pipe": Pipe} {
		a, b := pair()
		from := must.Get(New(a))
		for range Window {
			if err := from.Send(t.Context(), must.Get(os.Open(os.DevNull))); err != nil {
				t.Fatal(err)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		f := must.Get(os.Open(os.DevNull))
		if err := from.Send(ctx, f); err == nil && name == "socket" || err != nil && !errors.Is(err, context.Canceled) || f.Close() == nil {
			t.Errorf("%s: %v", name, err)
		}
		b.Close()
	}
}

func TestOtherConnectionsAndMessagesAreRefused(t *testing.T) {
	plain, _ := net.Pipe()
	if _, err := New(plain); !errors.Is(err, ErrUnsupported) {
		t.Error(err)
	}
	a, b := socketPair()
	defer a.Close()
	defer b.Close()
	must.Get(io.WriteString(a, "x"))
	if _, err := must.Get(New(b)).Receive(t.Context(), "x"); err == nil {
		t.Error("a byte without a file was accepted")
	}
}

package control

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/internal/fsio/sockfile"
	"github.com/p2pnode/p2pnode/node"
)

const (
	tokenName  = repodir.TokenName
	tokenBytes = 32
	// socketBuffer is the kernel's buffer on both ends, in bytes. With the
	// default of 208 KiB a block of 1 MiB takes ten switches between processes.
	socketBuffer = 1 << 20
)

// ErrNoDaemon means that no daemon serves a repo.
var ErrNoDaemon = errors.New("no daemon is running")

// Listen listens on the control socket of repo, which only this user can connect to. The caller must hold the
// repo's lock, because Listen replaces an existing socket.
func Listen(repo string) (net.Listener, error) {
	l, err := sockfile.Listen(repo)
	if err != nil {
		return nil, fmt.Errorf("listen on the control socket: %w", err)
	}
	return buffered{l}, nil
}

// Dial returns a client of the daemon that serves repo, or ErrNoDaemon.
func Dial(ctx context.Context, repo string) (*Client, error) { return dialFolder(ctx, repo, repo) }

// dialFolder connects to the owner of repo by the socket of one of its folders.
func dialFolder(ctx context.Context, repo, folder string) (*Client, error) {
	path, elsewhere := sockfile.Path(folder)
	c, err := dialSocket(ctx, repo, path)
	if err != nil || !elsewhere {
		return c, err
	}
	if err := checkOwner(ctx, c, repo); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// checkOwner verifies that the daemon behind c serves repo. A copy of a repo may point to the socket of the original's
// daemon.
func checkOwner(ctx context.Context, c *Client, repo string) error {
	st, err := c.Status(ctx)
	if err != nil {
		return fmt.Errorf("dial daemon of %s: %w", repo, err)
	}
	owner, err := node.OwnedBy(repo, st.PID)
	if err != nil {
		return fmt.Errorf("dial daemon of %s: %w", repo, err)
	}
	if !owner {
		return fmt.Errorf("dial daemon of %s: %w", repo, ErrNoDaemon)
	}
	return nil
}

func dialSocket(ctx context.Context, repo, path string) (*Client, error) {
	if len(path) > sockfile.PathMax { // a relative repo may still be short enough
		return nil, fmt.Errorf("dial daemon of %s: %w", repo, ErrNoDaemon)
	}
	dial := func(ctx context.Context) (net.Conn, error) {
		var d net.Dialer
		c, err := d.DialContext(ctx, "unix", path)
		if err == nil {
			setBuffers(c)
		}
		return c, err
	}

	// A trial connection shows whether a daemon is listening.
	conn, err := dial(ctx)
	if ctx.Err() != nil && err != nil { // which says nothing about the daemon
		return nil, fmt.Errorf("dial daemon of %s: %w", repo, context.Cause(ctx))
	}
	if err != nil {
		return nil, fmt.Errorf("dial daemon of %s: %w: %w", repo, ErrNoDaemon, err)
	}
	conn.Close() // the daemon would drop it if the first request came late
	return newClient("http://localhost", "", dial), nil
}

// ListenTCP listens on addr, which must be a loopback address.
func ListenTCP(addr string) (net.Listener, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, fmt.Errorf("serve the control API on %q: %w", addr, err)
	}
	if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
		return nil, fmt.Errorf("serve the control API on %q: not a loopback address", addr)
	}
	return net.Listen("tcp", addr)
}

// DialTCP returns a client of the daemon at a loopback address. Nothing is sent
// before the first call.
func DialTCP(addr, token string) *Client {
	return newClient("http://"+addr, token, func(ctx context.Context) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "tcp", addr)
	})
}

// Token returns the repo's token for the TCP API, creating it on first use. Only this user can read its file.
func Token(repo string) (string, error) {
	path := filepath.Join(repo, tokenName)
	text, err := os.ReadFile(path)
	if err == nil && len(strings.TrimSpace(string(text))) == 2*tokenBytes {
		outfile.Restrict(path)
		err = os.Chmod(path, 0o600)
		if outfile.Unsupported(err) { // on exFAT the node warns of the whole repo
			err = nil
		}
		return strings.TrimSpace(string(text)), err
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("read control token: %w", err)
	}

	// The file is missing, or its token has the wrong length.
	secret := make([]byte, tokenBytes)
	rand.Read(secret) // never fails
	token := hex.EncodeToString(secret)
	if err := outfile.Write(path, []byte(token+"\n"), outfile.Options{Mode: 0o600}); err != nil {
		return "", fmt.Errorf("create control token: %w", err)
	}
	return token, nil
}

// buffered gives every connection large kernel buffers.
type buffered struct{ net.Listener }

func (b buffered) Accept() (net.Conn, error) {
	c, err := b.Listener.Accept()
	if err == nil {
		setBuffers(c)
	}
	return c, err
}

// setBuffers enlarges the buffers of a Unix socket. That is only an optimization, so errors are ignored.
func setBuffers(c net.Conn) {
	if u, ok := c.(*net.UnixConn); ok {
		_ = u.SetReadBuffer(socketBuffer)
		_ = u.SetWriteBuffer(socketBuffer)
	}
}

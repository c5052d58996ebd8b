// Package sockfile gives a folder of the repo a Unix socket, by which commands reach the process that owns the folder.
//
// Invariant: no other user can connect to the socket.
package sockfile

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

const (
	socketName = "api.sock"
	// pointerName is the file that names a socket which could not be in the folder itself.
	pointerName = "api.path"
	// PathMax is the longest path in sockaddr_un on every system: 104 bytes on darwin, with a zero at the end.
	PathMax = 103
)

// Path returns the path of a folder's socket. One that lies elsewhere may be that of the folder's original, if the
// folder is a copy.
func Path(folder string) (path string, elsewhere bool) {
	text, err := os.ReadFile(filepath.Join(folder, pointerName))
	if err != nil {
		return filepath.Join(folder, socketName), false
	}
	return strings.TrimSpace(string(text)), true
}

// Listen replaces the socket of a folder, so the caller must hold a lock. It puts the socket in the folder if it can.
// The path may be too long, and exFAT and many network mounts hold no sockets, or no private ones. The folder
// then points to a socket elsewhere.
func Listen(folder string) (net.Listener, error) {
	folder, err := filepath.Abs(folder)
	if err != nil {
		return nil, err
	}
	pointer := filepath.Join(folder, pointerName)
	if err := outfile.Remove(pointer); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	l, inside := listenPrivate(filepath.Join(folder, socketName))
	if inside == nil {
		return l, nil
	}

	// The folder cannot hold the socket, and inside is the reason.
	path, err := sparePath(folder)
	if err == nil {
		err = outfile.Write(pointer, []byte(path+"\n"), outfile.Options{Mode: 0o600})
	}
	if err == nil {
		l, err = listenPrivate(path)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; and outside the repo: %w", inside, err)
	}
	return l, nil
}

// listenPrivate makes a socket that no other user can connect to.
func listenPrivate(path string) (net.Listener, error) {
	if len(path) > PathMax {
		return nil, fmt.Errorf("socket path %s has %d bytes (limit %d)", path, len(path), PathMax)
	}
	if err := outfile.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		_ = os.Remove(path) // FUSE leaves a regular file
		return nil, err
	}
	_ = os.Chmod(path, 0o600) // some mounts ignore it, so only the result counts
	outfile.Restrict(path)
	if outfile.IsExposed(path) {
		return nil, errors.Join(fmt.Errorf("other users could connect to %s", path), l.Close())
	}
	return l, nil
}

// sparePath returns a path for the socket of a folder in a private temporary one.
func sparePath(folder string) (string, error) {
	dir := os.Getenv("XDG_RUNTIME_DIR")
	if dir == "" {
		dir = os.TempDir()
	}
	dir = filepath.Join(dir, "p2pnode-"+strconv.Itoa(os.Getuid()))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	if err := checkPrivate(dir); err != nil { // another user may have created it first
		return "", err
	}
	sum := sha256.Sum256([]byte(folder))
	return filepath.Join(dir, hex.EncodeToString(sum[:8])+".sock"), nil
}

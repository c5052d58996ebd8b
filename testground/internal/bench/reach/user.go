package reach

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/testbed/netns"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// user types p2pnode commands on a host, in a home folder that starts empty.
type user struct {
	binary string
	host   *netns.Host
	home   string
	env    []string
}

func newUser(binary string, h *netns.Host, home string, env ...string) (user, error) {
	// The settings and proxies of this machine must not reach the lab.
	var blank []string
	for _, v := range os.Environ() {
		name, _, _ := strings.Cut(v, "=")
		if strings.HasPrefix(name, "P2PNODE_") || strings.HasPrefix(name, "XDG_") || strings.HasSuffix(strings.ToUpper(name), "_PROXY") {
			blank = append(blank, name+"=")
		}
	}
	return user{binary, h, home, append(append(blank, "HOME="+home), env...)}, os.Mkdir(home, 0o700)
}

func (u user) command(args []string) process.Command {
	return process.Command{Path: u.binary, Args: args, Env: u.env, Dir: u.home, On: u.host.Do, Tied: true}
}

// Command runs a command to its end and returns its standard output.
func (u user) Command(ctx context.Context, args ...string) (string, error) {
	return process.Run(ctx, u.command(args))
}

// start starts a command, which is killed when ctx ends.
func (u user) start(ctx context.Context, args ...string) (*process.Process, error) {
	return process.Start(ctx, u.command(args))
}

// commander is a daemon's client or a user.
type commander interface {
	Command(ctx context.Context, args ...string) (string, error)
}

// Names of what is shared.
const (
	fileName = "film"
	docName  = "notes"
)

func (u user) file() string { return filepath.Join(u.home, fileName) }

// pageSize is the bytes of one value of a document: well below the limit of one argument, 128 KiB.
const pageSize = 50_000

// page is the path and the text of a document's value. The text is random, so that it barely compresses.
func page(i int) (path, text string) {
	random := make([]byte, pageSize/4*3)
	_, _ = io.ReadFull(rand.NewChaCha8([32]byte{byte(i)}), random) // cannot fail
	return fmt.Sprintf("/page%d", i), "x" + base64.StdEncoding.EncodeToString(random)
}

// writeDoc creates a document of about size bytes.
func writeDoc(ctx context.Context, at commander, size int) error {
	_, err := at.Command(ctx, "doc", "create", "--public", docName)
	for i := 0; i < size/pageSize && err == nil; i++ {
		path, text := page(i)
		_, err = at.Command(ctx, "doc", "set", docName, path, text)
	}
	return err
}

// checkDoc compares a document with the one that writeDoc creates.
func checkDoc(ctx context.Context, at commander, name string, size int) error {
	out, err := at.Command(ctx, "doc", "get", name)
	if err != nil {
		return err
	}
	for i := range size / pageSize {
		if path, text := page(i); !strings.Contains(out, text) {
			return fmt.Errorf("the document lacks %s", path)
		}
	}
	return nil
}

// Package external runs Kubo for the benchmarks, and gives its daemon and p2pnode's one interface.
package external

import (
	"context"
	"io"
	"strings"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// Daemon is a *[Kubo] or a *[process.P2PNode].
type Daemon interface {
	server
	client
	running
}

type server interface {
	Start(ctx context.Context) error
	Stop() error
	Addr() string
	Gateway() string
}

// client runs the commands that a user types.
type client interface {
	Command(ctx context.Context, args ...string) (string, error)
	CommandTo(ctx context.Context, w io.Writer, args ...string) error
	Connect(ctx context.Context, addr string) error
}

// running is the daemon's process, which exists after Start.
type running interface {
	Kill()
	Pid() int
	Tail() string
	Memory() (process.Memory, error)
}

// LastLine is the last line of a command's output.
func LastLine(s string) string {
	s = strings.TrimSpace(s)
	return s[strings.LastIndexByte(s, '\n')+1:]
}

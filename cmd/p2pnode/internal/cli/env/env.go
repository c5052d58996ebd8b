// Package env is the environment of a command: its streams, the global flags, and the node that it works on.
//
// A command gets its node from [Env.OnNode] or [Env.With], prints with [Env.Result], [PrintAll] and [Env.Note], and
// returns [Usage] or any other error. [Run] turns that into a message and an exit code.
package env

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/user"
	"path/filepath"
	"sync"
	"time"

	"github.com/adrg/xdg"
	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/logs"
	"github.com/p2pnode/p2pnode/internal/base/terminal"
	"github.com/p2pnode/p2pnode/node"
)

// RepoVar names the repo where the flag does not.
const RepoVar = "P2PNODE_REPO"

// Env is one run of the program: its streams and its global flags.
type Env struct {
	Stdin  io.Reader
	Stdout io.Writer // escapes control characters on a terminal; a pipe or file gets exact bytes
	Stderr io.Writer // always escapes them, since logs are read on a terminal later
	outlet *Outlet   // below Stderr

	args     []string       // as typed
	command  *cobra.Command // the running command; nil before Begin
	repoFlag string
	JSON     bool
	Quiet    bool
	progress string // auto, plain or none

	logOnce sync.Once
	log     *logs.Handler // nil until a node needs one
	Notices *slog.Logger  // takes the place of plain lines on stderr; nil unless a daemon logs JSON

	waiting waiting

	Started time.Time
	running bool // the command line was parsed, and Begin has run
}

// Run calls command in a new environment, whose context a signal ends. It reports the error and returns the exit code.
func Run(args []string, stdin io.Reader, stdout, stderr io.Writer, command func(context.Context, *Env) error) int {
	ctx, stop := withSignals(context.Background())
	defer stop()

	if terminalOf(stdout) != nil {
		screen := terminal.NewWriter(stdout)
		defer screen.Close()
		stdout = screen
	}
	outlet, ok := stderr.(*Outlet)
	if !ok {
		outlet = NewOutlet(stderr)
	}
	defer outlet.flush()

	a := &Env{args: args, Stdin: stdin, Stdout: stdout, Stderr: terminal.NewWriter(outlet), outlet: outlet, Started: time.Now()}
	err := command(ctx, a)
	if a.log != nil {
		a.log.Flush()
	}
	return a.report(err)
}

// Repo is the folder of the repo: flag, environment, or the user's data folder.
func (a *Env) Repo() (string, error) {
	dir := a.repoFlag
	if dir == "" {
		dir = os.Getenv(RepoVar)
	}
	if dir == "" {
		return defaultRepo()
	}
	return filepath.Abs(config.ExpandHome(dir))
}

// ExistingRepo is Repo, but fails unless the folder holds a repo.
func (a *Env) ExistingRepo() (string, error) {
	dir, err := a.Repo()
	if err != nil {
		return "", err
	}
	return dir, node.CheckRepo(dir)
}

// DialableRepo is ExistingRepo for a command that first looks for a daemon. A newer daemon can be used whatever
// the format of its repo.
func (a *Env) DialableRepo() (string, error) {
	dir, err := a.ExistingRepo()
	if errors.Is(err, node.ErrRepoVersion) {
		err = nil
	}
	return dir, err
}

// defaultRepo returns the repo in the user's data folder. Services often run without $HOME; the home folder then comes
// from the system's user database.
func defaultRepo() (string, error) {
	home, err := os.UserHomeDir()
	hasHome := err == nil && home != ""
	if hasHome || os.Getenv("XDG_DATA_HOME") != "" {
		return filepath.Join(xdg.DataHome, "p2pnode"), nil
	}

	// Keep the data folder's path relative to the home folder, such as .local/share. A home of / counts as none.
	below, err := filepath.Rel(xdg.Home, xdg.DataHome)
	u, unknown := user.Current()
	if err != nil || unknown != nil || !filepath.IsAbs(u.HomeDir) || u.HomeDir == filepath.Dir(u.HomeDir) {
		return "", &control.Error{Code: control.CodeNoRepo, Message: "locate the repo: the home folder is unknown",
			Hint: "set HOME, or name the repo with --repo or $" + RepoVar}
	}
	return filepath.Join(u.HomeDir, below, "p2pnode"), nil
}

// Config loads the configuration of an existing repo.
func (a *Env) Config() (*config.Config, error) {
	dir, err := a.ExistingRepo()
	if err != nil {
		return nil, err
	}
	return config.Load(dir)
}

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/logs"
	"github.com/p2pnode/p2pnode/internal/base/terminal"
	"github.com/p2pnode/p2pnode/node"
)

// repoVar names the repo where the flag does not.
const repoVar = "P2PNODE_REPO"

// app is one run of the program: its streams, and what the global flags say.
type app struct {
	stdin  io.Reader
	stdout io.Writer // escapes control characters on a terminal; a pipe or file gets exact bytes
	stderr io.Writer // always escapes them, since logs are read on a terminal later

	args     []string       // as typed
	command  *cobra.Command // that runs; nil before
	repoFlag string
	json     bool
	quiet    bool
	progress string // auto, plain or none

	log     *logs.Handler // nil until a node needs one
	notices *slog.Logger  // takes the place of plain lines on stderr; nil unless a daemon logs JSON

	waiting waiting

	started time.Time
	running bool // the command line was understood
}

// runIn calls command in a new environment, whose context a signal ends. It reports the error and returns the exit code.
func runIn(args []string, stdin io.Reader, stdout, stderr io.Writer, command func(context.Context, *app) error) int {
	ctx, stop := withSignals(context.Background())
	defer stop()
	if terminalOf(stdout) != nil {
		screen := terminal.NewWriter(stdout)
		defer screen.Close()
		stdout = screen
	}
	a := &app{args: args, stdin: stdin, stdout: stdout, stderr: terminal.NewWriter(stderr), started: time.Now()}
	err := command(ctx, a)
	if a.log != nil {
		a.log.Flush()
	}
	return a.report(err)
}

// AddFlags defines the flags that every command has, and --wait. Call it when root has all its commands.
func (a *app) AddFlags(root *cobra.Command) {
	f := root.PersistentFlags()
	f.StringVar(&a.repoFlag, "repo", "", "repo folder (default $"+repoVar+", or p2pnode in the user's data folder)")
	f.BoolVar(&a.json, "json", false, "print JSON, one object per line")
	f.BoolVarP(&a.quiet, "quiet", "q", false, "print only essential output, without progress")
	f.StringVar(&a.progress, "progress", "auto", "progress display: auto (a bar on a terminal), plain (periodic lines) or none")
	root.SetFlagErrorFunc(flagError)
	addWaitFlags(root)
}

// Begin applies those flags, once the command line has been understood.
func (a *app) Begin(cmd *cobra.Command, _ []string) error {
	a.running, a.command = true, cmd
	if out := cmd.Flags().Lookup("output"); out != nil {
		_ = out.Value.Set(config.ExpandHome(out.Value.String())) // a string flag takes any text
	}
	switch a.progress {
	case "auto", "plain", "none":
		return a.applyWait(cmd)
	}
	return usage("invalid --progress %q: use auto, plain or none", a.progress)
}

// repo is the folder of the repo: flag, environment, or the user's data folder.
func (a *app) repo() (string, error) {
	dir := a.repoFlag
	if dir == "" {
		dir = os.Getenv(repoVar)
	}
	if dir == "" {
		return defaultRepo()
	}
	return filepath.Abs(config.ExpandHome(dir))
}

// existing is the folder of a repo that is there.
func (a *app) existing() (string, error) {
	dir, err := a.repo()
	if err != nil {
		return "", err
	}
	return dir, node.CheckRepo(dir)
}

// dialable is existing for a command that first looks for a daemon. A newer daemon can be used whatever
// the format of its repo.
func (a *app) dialable() (string, error) {
	dir, err := a.existing()
	if errors.Is(err, node.ErrRepoVersion) {
		err = nil
	}
	return dir, err
}

// daemon returns a client of the running daemon.
func (a *app) daemon(ctx context.Context) (*control.Client, error) {
	dir, err := a.dialable()
	if err != nil {
		return nil, err
	}
	c, err := control.Dial(ctx, dir)
	if errors.Is(err, control.ErrNoDaemon) {
		return nil, &control.Error{
			Code:      control.CodeUnreachable,
			Message:   fmt.Sprintf("no daemon is running on %s", dir),
			Hint:      "start the daemon: p2pnode daemon",
			Retryable: true,
		}
	}
	return c, err
}

// open returns a client of the daemon, or of the repo itself when none runs.
// The caller closes it.
func (a *app) open(ctx context.Context) (*backend, error) {
	dir, err := a.dialable()
	if err != nil {
		return nil, err
	}
	c, err := control.Dial(ctx, dir)
	if err == nil {
		return &backend{Client: c, online: true}, nil
	}
	if !errors.Is(err, control.ErrNoDaemon) {
		return nil, err
	}
	return a.openDenying(ctx, a.keeperSettings(node.Options{Repo: dir, Offline: true, ReadOnly: a.readsBackup(dir), StorageMax: a.storageMax(dir)}))
}

// openLocal opens the repo itself.
func openLocal(ctx context.Context, o node.Options) (*backend, error) {
	n, err := node.Open(ctx, o)
	if err != nil {
		return nil, err
	}
	var api control.Options
	if c, err := config.Load(o.Repo); err == nil && o.Repo != "" { // storageMax warns of an invalid configuration
		api.Profile = c.AddProfile()
	}
	return &backend{Client: control.Local(control.New(n, api)), node: n, repo: o.Repo}, nil
}

// backend is the node that a command works on.
type backend struct {
	*control.Client
	online bool       // a daemon's
	node   *node.Node // nil with a daemon
	repo   string     // the folder of node
}

// Close gives the repo up, if there was no daemon to keep it.
func (b *backend) Close() error {
	err := b.Client.Close()
	if b.node != nil {
		err = errors.Join(err, b.node.Close())
	}
	return err
}

// explain adds what only this side knows to an error of the node.
func (b *backend) explain(err error) error {
	e := control.Explain(err)
	if e == nil {
		return nil
	}
	if e.Code == control.CodeNotFound && e.Retryable && !b.online {
		offline := *e
		offline.Hint = "no daemon is running, so only the local repo was searched; start the daemon: p2pnode daemon"
		return &offline
	}
	return err
}

// with opens the node, runs f on it and gives it up again.
func (a *app) with(ctx context.Context, f func(*backend) error) error {
	b, err := a.open(ctx)
	if err != nil {
		return err
	}
	return b.use(f)
}

// use runs f on the node and gives it up.
func (b *backend) use(f func(*backend) error) error {
	err := b.explain(f(b))
	return errors.Join(err, b.Close())
}

// onNode returns the RunE of a command that needs nothing before [Env.With].
func (a *app) onNode(f func(ctx context.Context, b *backend, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return a.with(cmd.Context(), func(b *backend) error { return f(cmd.Context(), b, args) })
	}
}

// onDaemon returns the RunE of a command that needs the running daemon.
func (a *app) onDaemon(f func(ctx context.Context, c *control.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return a.withDaemon(cmd.Context(), func(c *control.Client) error { return f(cmd.Context(), c, args) })
	}
}

package env

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/node"
)

// Backend is the node that a command works on.
type Backend struct {
	*control.Client
	Online bool       // the node has a network, as a daemon's always does
	Node   *node.Node // nil with a daemon
	Repo   string     // the folder of Node
}

// dial returns a client of the repo's daemon. A command that only reads also takes an app that has the repo open.
func (a *Env) dial(ctx context.Context, dir string) (*control.Client, error) {
	c, err := control.Dial(ctx, dir)
	if errors.Is(err, control.ErrNoDaemon) && a.command != nil && OnlyReads(a.command) {
		return control.DialApp(ctx, dir)
	}
	return c, err
}

// Daemon returns a client of the running daemon.
func (a *Env) Daemon(ctx context.Context) (*control.Client, error) {
	dir, err := a.DialableRepo()
	if err != nil {
		return nil, err
	}
	c, err := a.dial(ctx, dir)
	if !errors.Is(err, control.ErrNoDaemon) {
		return c, err
	}

	hint := "start the daemon: p2pnode daemon"
	if hasApp(ctx, dir) {
		hint = "an app has the repo open, and takes only the commands that read; close it first"
	}
	return nil, &control.Error{Code: control.CodeUnreachable, Message: fmt.Sprintf("no daemon is running on %s", dir), Hint: hint, Retryable: true}
}

// Open returns a client of the daemon, or of the repo itself when none runs.
// The caller closes it.
func (a *Env) Open(ctx context.Context) (*Backend, error) {
	dir, err := a.DialableRepo()
	if err != nil {
		return nil, err
	}

	// A daemon locks the repo first, and answers only when it has opened it.
	began := time.Now()
	for {
		b, err := a.dialOrOpenOffline(ctx, dir)
		locked, ok := errors.AsType[*node.LockedError](err)
		if !ok || locked.Folder != "" {
			return b, err
		}
		if hasApp(ctx, dir) {
			return nil, &control.Error{Code: control.CodeLocked, Message: err.Error(), Hint: "close the app that has it open, and repeat the command", Retryable: true}
		}
		if owner := a.commandOf(locked.PID); (owner != "daemon" && owner != "") || time.Since(began) > lockedTime {
			return nil, err
		}
		if !backoff.Sleep(ctx, dialPause) {
			return nil, context.Cause(ctx)
		}
	}
}

// hasApp reports whether an app has the repo open.
func hasApp(ctx context.Context, dir string) bool {
	c, err := control.DialApp(ctx, dir)
	if err != nil {
		return false
	}
	c.Close()
	return true
}

func (a *Env) dialOrOpenOffline(ctx context.Context, dir string) (*Backend, error) {
	c, err := a.dial(ctx, dir)
	if err == nil {
		return &Backend{Client: c, Online: true}, nil
	}
	if !errors.Is(err, control.ErrNoDaemon) {
		return nil, err
	}
	limit, err := a.StorageMax(dir)
	if err != nil {
		return nil, err
	}
	return a.openDenying(ctx, a.keeperSettings(node.Options{Repo: dir, Offline: true, ReadOnly: a.ReadsBackup(dir), StorageMax: limit}))
}

// OpenLocal opens the repo itself.
func OpenLocal(ctx context.Context, o node.Options) (*Backend, error) {
	var api control.Options
	if o.Repo != "" {
		c, err := configOrDefault(o.Repo)
		if err != nil {
			return nil, err
		}
		api.Profile = c.AddProfile()
		o.Withdrawals = config.WithdrawalsFolder()
	}
	n, err := node.Open(ctx, o)
	if err != nil {
		return nil, err
	}
	return &Backend{Client: control.Local(control.New(n, api)), Node: n, Repo: o.Repo}, nil
}

// Close closes the client, and the node if this command has opened it.
func (b *Backend) Close() error {
	err := b.Client.Close()
	if b.Node != nil {
		err = errors.Join(err, b.Node.Close())
	}
	return err
}

// explain changes the hint of a "not found" error if the node was offline, and so searched only its repo.
func (b *Backend) explain(err error) error {
	e := control.Explain(err)
	if e == nil {
		return nil
	}
	if e.Code == control.CodeNotFound && e.Retryable && !b.Online {
		offline := *e
		offline.Hint = "no daemon is running, so only the local repo was searched; start the daemon: p2pnode daemon"
		return &offline
	}
	return err
}

// With runs f on the daemon, or on the repo opened offline if no daemon runs. It then closes the backend.
func (a *Env) With(ctx context.Context, f func(*Backend) error) error {
	b, err := a.Open(ctx)
	if err != nil {
		return err
	}
	return b.Use(f)
}

// Use runs f on b, and then closes b.
func (b *Backend) Use(f func(*Backend) error) error {
	err := b.explain(f(b))
	return errors.Join(err, b.Close())
}

// Deliver is [Backend.Use] for an f whose work lies outside the repo. A repo that cannot be closed, as on a full disk,
// then spoils nothing, and so does not fail the command.
func (a *Env) Deliver(b *Backend, f func(*Backend) error) error {
	err := b.explain(f(b))
	closing := b.Close()
	if err != nil && !errors.Is(err, ErrLeftOut) && !errors.Is(err, ErrDiffers) {
		return errors.Join(err, closing)
	}
	if closing != nil && !download.IsTempRepo(b.Repo) {
		a.Warn("the output is complete, but the repo may lack its copy: %v", closing)
	}
	return err
}

// WithOutput is [Env.With] by the rule of [Env.Deliver].
func (a *Env) WithOutput(ctx context.Context, f func(*Backend) error) error {
	b, err := a.Open(ctx)
	if err != nil {
		return err
	}
	return a.Deliver(b, f)
}

// OnNode returns the RunE of a command that needs nothing before [Env.With].
func (a *Env) OnNode(f func(ctx context.Context, b *Backend, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return a.With(cmd.Context(), func(b *Backend) error { return f(cmd.Context(), b, args) })
	}
}

// OnDaemon returns the RunE of a command that needs the running daemon.
func (a *Env) OnDaemon(f func(ctx context.Context, c *control.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return a.WithDaemon(cmd.Context(), func(c *control.Client) error { return f(cmd.Context(), c, args) })
	}
}

// openDenying is OpenLocal with the daemon's denylists. It prints the warnings that the daemon would log.
func (a *Env) openDenying(ctx context.Context, o node.Options) (*Backend, error) {
	denylists, err := a.configuredDenylists(o.Repo)
	if err != nil {
		return nil, err
	}
	o.Denylists = append(o.Denylists, denylists...)
	b, err := OpenLocal(ctx, o)
	if err != nil {
		return nil, err
	}
	for _, warning := range b.Node.DenylistWarnings() {
		a.Warn("%s", warning)
	}
	return b, nil
}

// StorageMax returns the storage limit for commands that open the repo themselves. An invalid configuration fails
// only those that declare [Stores], so that a typo never keeps a user from reading, saving or withdrawing content.
func (a *Env) StorageMax(dir string) (int64, error) {
	c, err := config.Load(dir)
	switch {
	case err == nil:
		return c.StorageBytes(), nil
	case a.command != nil && a.command.Annotations[effectKey] == stores:
		return 0, err
	}
	a.Note("ignoring the invalid configuration, including storage_max: %v", err)
	return 0, nil
}

// keeperSettings adds the keeper's settings to the options of a node that a command opens itself, so that it reports
// on kept documents as the daemon would. An invalid configuration is reported by StorageMax.
func (a *Env) keeperSettings(o node.Options) node.Options {
	if c, err := a.Config(); err == nil {
		c.SetKeeper(&o)
	}
	return o
}

// WithMade is With for commands that store something: it first creates the repo if there is none.
func (a *Env) WithMade(ctx context.Context, f func(*Backend) error) error {
	if _, err := a.Made(); err != nil {
		return err
	}
	return a.With(ctx, f)
}

// Made returns the folder of the repo, which it creates if there is none.
func (a *Env) Made() (string, error) {
	dir, err := a.Repo()
	if err == nil && errors.Is(node.CheckRepo(dir), node.ErrNoRepo) {
		if _, err = node.Init(dir); err == nil {
			a.Note("created a repo in %s", Display(dir))
		}
	}
	return dir, err
}

// WithDaemon runs f with a client of the running daemon.
func (a *Env) WithDaemon(ctx context.Context, f func(*control.Client) error) error {
	c, err := a.Daemon(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return f(c)
}

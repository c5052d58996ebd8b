package main

import (
	"context"
	"errors"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

// serving runs f with the daemon. If there is none, this process is one until the command is interrupted.
func (a *app) serving(ctx context.Context, f func(context.Context, *backend) error) error {
	return a.servingUntil(ctx, f, func(ctx context.Context, b *backend) error {
		if err := a.serveShares(ctx, b); err != nil {
			return err
		}
		return a.end()
	})
}

// servingUntil is serving, but without a daemon it ends when wait returns.
func (a *app) servingUntil(ctx context.Context, f, wait func(context.Context, *backend) error) error {
	dir, err := a.repo()
	if err != nil {
		return err
	}
	if err := node.CheckRepo(dir); err == nil {
		c, err := control.Dial(ctx, dir)
		if err == nil {
			b := &backend{Client: c, online: true}
			return b.use(func(b *backend) error {
				err := f(ctx, b)
				a.noteShares(ctx, b, "the daemon is serving")
				return errors.Join(err, a.end())
			})
		}
		if !errors.Is(err, control.ErrNoDaemon) {
			return err
		}
	} else if !errors.Is(err, node.ErrNoRepo) {
		return err
	}
	c, err := config.Load(dir)
	if err != nil {
		return err
	}
	c.Gateway, c.API, c.KuboAPI, c.Metrics = config.Off, config.Off, config.Off, config.Off
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	d, err := daemonOpen(ctx, stop, dir, c, a.logger(c))
	if err != nil {
		return err
	}
	served := make(chan error, 1)
	go func() { served <- d.run(ctx, func() {}) }()
	b := &backend{Client: d.Client(), online: true}
	err = f(ctx, b)
	if err == nil {
		a.note("serving until Ctrl-C")
		err = wait(ctx, b)
	}
	a.noteShares(context.WithoutCancel(ctx), b, "still shared (the next share or daemon command resumes serving)")
	stop()
	return errors.Join(err, b.Close(), <-served, d.close())
}

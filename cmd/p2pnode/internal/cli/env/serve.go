package env

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/terminal"
	"github.com/p2pnode/p2pnode/node"
)

// Serve runs f with the daemon. If there is none, this process acts as the daemon: after f it serves the shares, until
// the command is interrupted or none is left.
func (a *Env) Serve(ctx context.Context, f func(context.Context, *Backend) error) error {
	return a.ServeUntil(ctx, f, func(ctx context.Context, b *Backend) error {
		if err := a.serveShares(ctx, b); err != nil {
			return err
		}
		return a.End()
	})
}

// ServeUntil is Serve, but without a daemon it ends when wait returns, or with a nil wait after f.
func (a *Env) ServeUntil(ctx context.Context, f, wait func(context.Context, *Backend) error) error {
	dir, err := a.Repo()
	if err != nil {
		return err
	}

	ctx, stop := context.WithCancel(ctx)
	defer stop()

	// Of commands that start at once, one locks the repo, and answers the others only when it has opened it.
	began := time.Now()
	c, d, err := a.dialOrOpen(ctx, stop, dir)
	for errors.As(err, new(*node.LockedError)) && time.Since(began) < lockedTime {
		if !backoff.Sleep(ctx, dialPause) {
			return ctx.Err()
		}
		c, d, err = a.dialOrOpen(ctx, stop, dir)
	}
	if err != nil {
		return err
	}

	// A running daemon keeps serving after the command, so there is nothing to wait for.
	if c != nil {
		b := &Backend{Client: c, Online: true}
		return b.Use(func(b *Backend) error {
			err := f(ctx, b)
			a.NoteShares(ctx, b, "the daemon is serving")
			return errors.Join(err, a.End())
		})
	}

	served := make(chan error, 1)
	go func() { served <- d.Run(ctx, func() {}) }()

	b := &Backend{Client: d.Client(), Online: true}
	err = f(ctx, b)
	if err == nil && wait == nil {
		err = a.End()
	} else if err == nil {
		if ctx.Err() == nil {
			a.Note("serving until Ctrl-C")
		}
		err = wait(ctx, b)
	}

	a.NoteShares(context.WithoutCancel(ctx), b, "still shared (the next share or daemon command resumes serving)")
	stop()
	return errors.Join(err, b.Close(), <-served, d.Close())
}

// dialOrOpen returns a client of the repo's daemon or, if there is none, a daemon in this process.
func (a *Env) dialOrOpen(ctx context.Context, stop func(), dir string) (*control.Client, *daemon.Daemon, error) {
	if err := node.CheckRepo(dir); err == nil {
		client, err := control.Dial(ctx, dir)
		if !errors.Is(err, control.ErrNoDaemon) {
			return client, nil, err
		}
	} else if !errors.Is(err, node.ErrNoRepo) {
		return nil, nil, err
	}

	c, err := config.Load(dir)
	if err != nil {
		return nil, nil, err
	}
	c.DisableServers()
	d, err := daemon.Open(ctx, stop, dir, c, a.Logger(c))
	return nil, d, err
}

// receiversInterval is how often a serving command polls for downloaders.
const receiversInterval = 500 * time.Millisecond

// serveShares reports the downloaders of all shares, until ctx ends or no shares are left.
func (a *Env) serveShares(ctx context.Context, b *Backend) error {
	tick := time.NewTicker(receiversInterval)
	defer tick.Stop()
	live := a.showsLine()
	receivers := newReceiverWatch(a, live)
	links := linkWatch{Env: a, live: live}

	// Each poll prints the changes as notes, and collects the running downloads for the progress line.
	for {
		now := links.look(ctx, b)
		for s, err := range b.ServedShares(ctx) {
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				return err
			}

			if err := receivers.tell(s, time.Now()); err != nil {
				return err
			}
			for _, r := range s.Receivers {
				if !r.Done() && !r.WebHost {
					now = append(now, fmt.Sprintf("%s %d %%", shortPeer(r.Peer), r.Percent()))
				}
			}
		}
		a.ShowLine(now)

		if _, left, err := b.FirstShares(ctx, 0); err == nil && left == 0 {
			a.Note("no shares are left")
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func (a *Env) showsLine() bool { return !a.Quiet && !a.JSON && a.progress == "auto" && a.canDraw() }

// ShowLine replaces a terminal's line of running transfers. Without any, it makes room for a note.
func (a *Env) ShowLine(transfers []string) {
	if !a.showsLine() {
		return
	}
	const widthMax = 79 // a line that wraps cannot be cleared
	a.clear(true)
	fmt.Fprintf(a.Stderr, "%.*s", widthMax, strings.Join(transfers[:min(len(transfers), sourcesShown)], ", "))
}

// clear erases the progress line, if one is shown, to make room for a note.
func (a *Env) clear(live bool) {
	if live {
		fmt.Fprint(terminal.Raw(a.Stderr), "\r\x1b[K")
	}
}

// ShareName returns the name of a share for messages.
func ShareName(s control.Share) string {
	if s.Name == "" {
		return s.Cid
	}
	return Display(s.Name)
}

// shortPeer returns the end of a peer ID, which is enough to tell peers apart.
func shortPeer(id string) string { return "…" + Display(id[max(0, len(id)-6):]) }

// NoteShares lists the shares that outlive the command, if there are any.
func (a *Env) NoteShares(ctx context.Context, b *Backend, state string) {
	if a.Quiet {
		return
	}
	first, more, err := b.FirstShares(ctx, NamesShown)
	if err != nil || len(first) == 0 {
		return // the share itself reports a failure
	}
	var names []string
	for _, s := range first {
		name := ShareName(s)
		if s.Paused {
			name += " (paused)"
		}
		names = append(names, name)
	}
	if more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	a.Note("%s: %s; to list: p2pnode shares ls; to withdraw: p2pnode shares rm NAME", state, strings.Join(names, ", "))
}

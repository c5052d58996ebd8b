package operate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

func stopCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "stop",
		Short:       "Stop the daemon and wait for it to exit",
		Args:        cobra.NoArgs,
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			c, err := a.Daemon(ctx)
			if err != nil {
				return err
			}
			defer c.Close()

			st, err := c.Status(ctx)
			if err != nil {
				return err
			}
			if st.StandIn { // it would serve again at once
				return &control.Error{
					Code:    control.CodeUnreachable,
					Message: fmt.Sprintf("no daemon is running on %s; process %d serves it for its live folders", st.Repo, st.PID),
					Hint:    "a daemon can start all the same; to free the repo, end that folders run or share --live, or its service",
				}
			}

			if err := c.Stop(ctx); err != nil {
				return err
			}
			if err := a.awaitUnlock(ctx); err != nil {
				return err
			}
			awaitExit(ctx, st.PID)
			return a.Result(nil, func() error { return nil })
		},
	}
}

// awaitExit returns when the process pid has exited, or after exitMax.
func awaitExit(ctx context.Context, pid int) {
	ctx, cancel := context.WithTimeout(ctx, exitMax)
	defer cancel()
	for {
		p, err := os.FindProcess(pid)
		if err != nil {
			return
		}
		err = p.Signal(syscall.Signal(0))
		_ = p.Release()
		if err != nil && !errors.Is(err, os.ErrPermission) {
			return
		}
		select {
		case <-time.After(stopPoll):
		case <-ctx.Done():
			return
		}
	}
}

// awaitUnlock waits until the repo's lock is free.
func (a *app) awaitUnlock(ctx context.Context) error {
	dir, err := a.Repo()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, daemon.DrainMax+5*time.Second)
	defer cancel()
	for {
		locked, err := node.Locked(dir)
		if err != nil || !locked {
			return err
		}
		select {
		case <-time.After(stopPoll):
		case <-ctx.Done():
			return fmt.Errorf("wait for the daemon to exit: %w", context.Cause(ctx))
		}
	}
}

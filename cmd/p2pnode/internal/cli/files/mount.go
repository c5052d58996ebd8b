package files

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/spf13/cobra"
	"golang.org/x/time/rate"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/transfer/fusefs"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	cacheMaxDefault = 4 << 30 // bytes
	// A mount prints warningsBurst failures at once, and then one in each warningPause.
	warningsBurst = 10
	warningPause  = 10 * time.Second
)

type mountOptions struct {
	timeout  env.DurationFlag
	cacheMax env.SizeFlag
}

func mountCommand(a *app) *cobra.Command {
	o := mountOptions{timeout: env.DurationFlag(fusefs.TimeoutDefault), cacheMax: cacheMaxDefault}
	cmd := &cobra.Command{
		Use:   "mount REF DIR",
		Short: "Show a CID, ticket or name as a read-only folder",
		Long: "Show REF as a read-only folder at DIR, which must be empty or new, until Ctrl-C. Only what programs\n" +
			"read is fetched, and only you can read the folder. " + refHelp + "\n\n" +
			"The mount of a live ticket or a name moves to each new version, while an open file keeps its own.\n" +
			"The command needs FUSE, on Linux or macOS, but no repo or daemon.",
		Args:              env.TicketArgs(cobra.ExactArgs(2)),
		ValidArgsFunction: a.completeRefs(1, cobra.ShellCompDirectiveFilterDirs),
		Annotations:       env.Reads(),
		RunE: func(cmd *cobra.Command, args []string) error {
			args = env.JoinTicket(args)
			a.OutliveReaders()
			if err := a.mount(cmd.Context(), args[0], args[1], o); !errors.Is(err, env.ErrSignal) && err != nil {
				return err
			}
			return a.End()
		},
	}
	f := cmd.Flags()
	f.Var(&o.timeout, "timeout", "fail a read when nothing has arrived for this long")
	f.Var(&o.cacheMax, "cache-max", "without a daemon, keep at most this much of the fetched content on disk")
	return cmd
}

func (a *app) mount(ctx context.Context, ref, dir string, o mountOptions) (err error) {
	if o.timeout <= 0 || o.cacheMax <= 0 {
		return env.Usage("--timeout and --cache-max must be more than 0")
	}
	var t ticket.Ticket
	if isTicket(ref) {
		if ref, t, err = a.ticketRef(ref); err != nil {
			return err
		}
	} else if _, err := unixfs.ParsePath(ref); err != nil && !node.IsName(ref) {
		return err
	}
	if err := fusefs.Prepare(dir); err != nil {
		return err
	}

	b, err := a.openForMount(ctx, ref, t, dir, int64(o.cacheMax))
	if err != nil {
		return err
	}
	if download.IsTempRepo(b.Repo) {
		defer download.RemoveIdle(b.Repo)
	}

	mount := b.Mount
	if b.Node != nil {
		mount = b.Node.Mount // which spares the copies through a pipe
	}
	return b.Use(func(*env.Backend) error { return mount(ctx, ref, dir, a.mountReports(dir, time.Duration(o.timeout))) })
}

// ticketRef reads a ticket as it was pasted, and returns it with its path in the plain form.
func (a *app) ticketRef(arg string) (ref string, t ticket.Ticket, _ error) {
	text, err := a.Ticket(arg)
	if err != nil {
		return "", t, err
	}
	t, below, err := env.ParseTicket(text)
	return env.Narrow(control.Share{Cid: t.String()}, below).Cid, t, err
}

// openForMount prefers the daemon. Without one it takes the user's repo only for a CID that is there, since it would lock
// that for long, and otherwise a repo of its own.
func (a *app) openForMount(ctx context.Context, ref string, t ticket.Ticket, dir string, cacheMax int64) (*env.Backend, error) {
	if b, err := a.DaemonFor(ctx, t); b != nil || err != nil {
		return b, err
	}

	if path, err := unixfs.ParsePath(ref); err == nil {
		b, err := a.Open(ctx)
		if err == nil {
			_, err = b.Entry(ctx, control.Ref{Ref: path.Root.String()})
			if !errors.Is(err, block.ErrNotFound) {
				return b, nil
			}
			err = b.Close()
		}
		if err != nil && !errors.Is(err, node.ErrNoRepo) {
			return nil, err
		}
	}

	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	return a.OpenCache(ctx, download.MountRepo(ref, dir), t, cacheMax)
}

// mountReports returns options that print a mount's versions and failures.
func (a *app) mountReports(dir string, timeout time.Duration) node.MountOptions {
	warnings := rate.NewLimiter(rate.Every(warningPause), warningsBurst)
	isMounted := false
	return node.MountOptions{
		Timeout: timeout,
		OnVersion: func(root cid.Cid) {
			if a.JSON {
				_ = a.Emit("item", map[string]string{"cid": root.String(), "folder": dir}) // a reader that has gone does not end the mount
			}
			if isMounted {
				a.Note("%s: now at %s", dir, root)
			} else {
				a.Note("%s: mounted at %s; press Ctrl-C to unmount", dir, root)
			}
			isMounted = true
		},
		OnError: func(err error) {
			if warnings.Allow() {
				a.Warn("%s: %v", dir, err)
			}
		},
	}
}

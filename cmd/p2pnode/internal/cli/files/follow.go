package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/live"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/node"
)

// followOptions are the flags of follow.
type followOptions struct {
	mirror extract.MirrorOptions
	hook   live.Hook
	only   []string
	once   bool
	route  env.RouteFlags
}

// followState is the JSON form of a follower's state.
type followState struct {
	Cid      string `json:"cid"`
	Sequence uint64 `json:"sequence"`
	Source   string `json:"source"`
	Problem  string `json:"problem,omitempty"`
}

func stateOf(v node.Version, problem string) followState {
	return followState{v.Cid.String(), v.Sequence, string(v.Source), problem}
}

func followCommand(a *app) *cobra.Command {
	var o followOptions
	cmd := &cobra.Command{
		Use:   "follow REF DIR",
		Short: "Keep a folder up to date with a live ticket or a name",
		Long: "Keep DIR at the newest version of REF until Ctrl-C, and pass it on to other followers. REF is a\n" +
			"ticket of \"p2pnode share --live\", or /ipns/NAME; - reads the ticket from standard input. The\n" +
			"command needs no repo or daemon. Only differences travel.\n\n" +
			"Files that you add stay. A file that you edit moves to DIR/.p2pnode/kept, and the published one\n" +
			"returns. The last replaced or deleted copy of each file stays in DIR/.p2pnode/trash for 7 days,\n" +
			"unless the trash exceeds --trash-max or an update needs the space.",
		Args:        env.TicketArgs(cobra.ExactArgs(2)),
		Annotations: env.Serves(),
		RunE: func(cmd *cobra.Command, args []string) error {
			args = env.JoinTicket(args)
			if cmd.Flags().Changed("trash-max") {
				o.mirror.TrashMax = max(o.mirror.TrashMax, 1) // 0 is the default there
			}
			return withFollowHint(a.follow(cmd.Context(), args[0], args[1], o))
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.once, "once", false, "update DIR once, and exit")
	f.StringArrayVar(&o.only, "only", nil, "follow only paths that match a .gitignore-style `pattern`, such as '*.pdf'; repeatable")
	f.BoolVar(&o.mirror.NoDelete, "no-delete", false, "keep the files that the publisher deletes")
	f.BoolVar(&o.mirror.Symlinks, "symlinks", false, "create symbolic links that stay inside DIR (default: skip all links)")
	f.StringVar(&o.mirror.State, "state", "", "keep the index, the trash and your kept edits in this `folder` (default: DIR/.p2pnode)")
	f.Var((*env.SizeFlag)(&o.mirror.TrashMax), "trash-max", "limit of the trash, such as 2GB; 0 keeps none (default: a tenth of the disk)")
	f.BoolVar(&o.mirror.Nested, "allow-nested", false, "begin although DIR overlaps a published or followed folder")
	f.StringVar(&o.hook.Command, "exec", "", "run this shell `command` after each new version, until it succeeds")
	seedExistingFlag(f, &o.mirror.SeedExisting)
	o.route.RegisterPortMapping(f)
	return cmd
}

// withFollowHint keeps the hints of get, which name its flags, from the errors of the folder.
func withFollowHint(err error) error {
	if errors.Is(err, extract.ErrBadState) {
		return env.Usage("invalid --state: %v", err)
	}
	if errors.As(err, new(*extract.SpaceError)) || errors.As(err, new(*extract.ConflictError)) || errors.As(err, new(*extract.TargetError)) {
		return &control.Error{Code: control.Explain(err).Code, Message: err.Error(), Hint: "nothing was changed; fix that, or choose another folder"}
	}
	return err
}

// liveRef returns the text of a live ticket with the ticket, or a name with the zero Ticket.
func (a *app) liveRef(arg string) (ref string, t ticket.Ticket, err error) {
	if node.IsName(arg) {
		return arg, t, nil
	}
	if !isTicket(arg) {
		return "", t, env.Usage("follow %s: not a live ticket or /ipns/NAME; a CID never changes, so use p2pnode get", arg)
	}
	if ref, err = a.Ticket(arg); err != nil {
		return "", t, err
	}
	t, below, err := env.ParseTicket(ref)
	switch {
	case err != nil:
		return "", t, err
	case !t.Live:
		err = env.Usage("the ticket is for one version: use p2pnode get, or ask the sender for a ticket of p2pnode share --live")
	case len(below.Segments) > 0:
		err = env.Usage("follow takes no path behind a ticket: use --only /%s", path.Join(below.Segments...))
	}
	return t.String(), t, err
}

func (a *app) follow(ctx context.Context, arg, dir string, o followOptions) error {
	ref, t, err := a.liveRef(arg)
	if err != nil {
		return err
	}
	info, err := os.Stat(dir)
	isFile := err == nil && !info.IsDir()
	if dir == "" || dir == "-" || isFile {
		return env.Usage("follow into %q: not a folder", dir)
	}
	if o.mirror.Wants, err = live.Selection(dir, o.only); err != nil {
		return env.Usage("invalid --only: %v", err)
	}
	if o.hook.Dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if err := o.hook.Check(); err != nil {
		return env.Usage("invalid --exec: %v", err)
	}
	o.mirror.Source, o.hook.Basis, o.hook.Output = path.Clean(ref), fmt.Sprintf("%q", o.only), a.Stderr
	if t.Live {
		o.mirror.Source = t.Root.String()
	}
	if err := a.checkNesting(ctx, dir, o.mirror); err != nil {
		return err
	}
	b, err := a.OpenApart(ctx, download.FollowerRepo(o.mirror.Source, o.hook.Dir), t)
	if errors.As(err, new(*node.LockedError)) {
		return fmt.Errorf("lock %s: %w", dir, extract.ErrMirrorBusy)
	} else if err != nil {
		return err
	}
	return b.Use(func(b *env.Backend) error {
		if err := a.MapPort(ctx, b, o.route); err != nil {
			return err
		}
		o.mirror.Basis = o.hook.Basis + b.Node.ID().String()
		mirror, err := extract.OpenMirror(dir, o.mirror)
		if err != nil {
			return err
		}
		defer mirror.Close()
		if kept, _ := os.ReadDir(mirror.State(extract.KeptName)); len(kept) > 0 {
			a.Note("earlier edits of yours are in %s", filepath.Join(cmp.Or(o.mirror.State, filepath.Join(dir, extract.StateName)), extract.KeptName))
		}
		return a.runFollower(ctx, dir, o, &live.Follower{Node: b.Node, Mirror: mirror, Ref: ref, Hook: o.hook,
			StartMeter: func() download.Progress { return a.StartMeter("follow").For(b) }})
	})
}

// checkNesting keeps a follow from beginning in a folder that overlaps a published or followed one.
func (a *app) checkNesting(ctx context.Context, dir string, o extract.MirrorOptions) error {
	if o.Nested || o.HasBegun(dir) {
		return nil
	}
	dir, err := extract.Resolve(dir)
	if err != nil {
		return err
	}
	refusal := live.CheckUnfollowed(dir)
	if repo, err := a.Repo(); refusal == nil && err == nil && live.HasPublished(repo) {
		_ = a.With(ctx, func(b *env.Backend) error { // a follow needs no repo, so it does not fail with one
			refusal = live.CheckUnpublished(ctx, b.Client, dir)
			return nil
		})
	}
	return refusal
}

func (a *app) runFollower(ctx context.Context, dir string, o followOptions, f *live.Follower) error {
	partial := false
	f.OnUpdate = func(v node.Version, done extract.Result, whole bool) {
		partial = partial || len(done.LeftOut) > 0
		a.printUpdate(dir, v, done, whole, o)
	}
	f.OnState = func(v node.Version, problem string) { a.printState(dir, v, problem) }
	if !o.once {
		a.Note("%s: looking for the newest version; following until Ctrl-C", dir)
		if err := f.Run(ctx); ctx.Err() == nil {
			return err
		}
		return a.End()
	}
	v, err := f.Once(ctx)
	if err != nil {
		return err
	}
	f.OnState(v, "")
	f.Node.Part(ctx, v.Cid, func() { a.Note("seeding to other followers for a short time; press Ctrl-C to stop") })
	if err := a.Result(stateOf(v, ""), func() error { return nil }); err != nil || !partial {
		return err
	}
	return env.ErrLeftOut
}

func (a *app) printUpdate(dir string, v node.Version, done extract.Result, whole bool, o followOptions) {
	if a.JSON && (whole || len(done.Moved) > 0) {
		_ = a.Emit("item", struct { // a reader that has gone does not stop the updates
			followState
			extract.Result
		}{stateOf(v, ""), done})
	}
	for _, m := range done.Moved {
		a.Warn("kept your %s as %s", m.From, filepath.Join(dir, m.To))
	}
	if !whole {
		return
	}
	for _, name := range done.Reserved {
		a.Warn("left out %s: follow needs that name", name)
	}
	done.Moved, done.Kept, done.Missing = nil, nil, nil // the next pass takes the last two
	a.noteEntries(done, getOptions{symlinks: o.mirror.Symlinks})
	a.Note("%s: %d new, %d replaced, %d deleted", dir, done.New, done.Replaced, done.Deleted)
}

// printState prints the status line.
func (a *app) printState(dir string, v node.Version, problem string) {
	if a.JSON {
		_ = a.Emit("progress", stateOf(v, problem)) // see printUpdate
	}
	switch {
	case problem != "":
		a.Warn("%s: will try again: %s", dir, problem)
	case v.Source == node.SourceNone:
		a.Note("%s: at %s; no source is reachable, so there may be a newer version", dir, v.Cid)
	case v.Source == node.SourceFollowers:
		a.Note("%s: up to date with other followers at %s; the publisher is away", dir, v.Cid)
	default:
		a.Note("%s: up to date at %s", dir, v.Cid)
	}
}

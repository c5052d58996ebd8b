package files

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/folders"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/live"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/internal/transfer/mirror"
	"github.com/p2pnode/p2pnode/node"
)

// followOptions are the flags of follow.
type followOptions struct {
	folders.Follow
	once, remember bool
	route          env.RouteFlags
}

// A following is a follow whose arguments are checked.
type following struct {
	ref, dir string
	ticket   ticket.Ticket // zero for a name
	mirror   mirror.Options
	hook     live.Hook
}

// followState is the JSON form of a follower's state.
type followState struct {
	Cid        string `json:"cid"`
	Sequence   uint64 `json:"sequence"`
	Source     string `json:"source"`
	Problem    string `json:"problem,omitempty"`
	RolledBack string `json:"rolled_back,omitempty"` // see live.Status
}

func stateOf(v node.Version, problem string) followState {
	return followState{Cid: v.Cid.String(), Sequence: v.Sequence, Source: v.Source, Problem: problem}
}

func followCommand(a *app) *cobra.Command {
	var o followOptions
	cmd := &cobra.Command{
		Use:   "follow REF DIR",
		Short: "Keep a folder up to date with a live ticket or a name",
		Long: "Keep DIR at the newest version of REF until Ctrl-C, and pass it on to other followers. REF is a\n" +
			"ticket of \"p2pnode share --live\", or /ipns/NAME; - reads the ticket from standard input. The\n" +
			"command needs no repo or daemon. Only differences travel.\n\n" +
			"Files that you add stay. A file that you edit moves to the kept files, and the published one\n" +
			"returns. The last replaced or deleted copy of each file stays in the trash for 7 days, unless\n" +
			"that exceeds --trash-max or an update needs the space. Both lie beside DIR, in a hidden folder\n" +
			".DIR.p2pnode-SECRET, or under a secret name in DIR/.p2pnode where that is impossible.\n\n" +
			"New files appear first, then changed ones, and deletions come last. With --atomic, DIR is a link\n" +
			"that turns to each complete version at once, and \"p2pnode folders rollback DIR\" turns it back.",
		Args:        env.TicketArgs(cobra.ExactArgs(2)),
		Annotations: env.Serves(),
		RunE: func(cmd *cobra.Command, args []string) error {
			args = env.JoinTicket(args)
			if cmd.Flags().Changed("trash-max") {
				o.TrashMax = max(o.TrashMax, 1) // to the mirror, 0 means its default
			}
			return withFollowHint(a.follow(cmd.Context(), args[0], args[1], o))
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.once, "once", false, "update DIR once, and exit")
	f.Var(new(env.DurationFlag(env.BriefWait)), "wait", "with --once, how long a started transfer waits for a lost sender; 0 fails immediately")
	f.BoolVar(&o.remember, "remember", false, "record the folder and these flags for p2pnode folders run, and exit")
	f.StringArrayVar(&o.Only, "only", nil, "follow only paths that match a .gitignore-style `pattern`, such as '*.pdf'; repeatable")
	f.BoolVar(&o.Atomic, "atomic", false, "keep versions side by side, and make DIR a link that turns to each complete one")
	f.BoolVar(&o.NoDelete, "no-delete", false, "keep the files that the publisher deletes")
	f.StringVar(&o.State, "state", "", "keep the index, the trash and your kept edits in this `folder` (default: in and beside DIR)")
	f.Var((*env.SizeFlag)(&o.TrashMax), "trash-max", "limit of the trash, such as 2GB; 0 keeps none (default: the folders of a disk share a tenth of it)")
	f.BoolVar(&o.Nested, "allow-nested", false, "begin although DIR overlaps a published or followed folder")
	f.StringVar(&o.Exec, "exec", "", "run this shell `command` after each new version, until it succeeds")
	downloadFlags(f, &o.Flags)
	_ = f.MarkHidden("symlinks") // REF is a folder, so it has no effect; scripts may pass it
	o.route.RegisterPortMapping(f)
	return cmd
}

// withFollowHint gives errors about the folder a hint for follow. The default hints name flags of get.
func withFollowHint(err error) error {
	if errors.Is(err, mirror.ErrBadState) {
		return env.Usage("invalid --state: %v", err)
	}
	if errors.Is(err, mirror.ErrAtomic) {
		return &control.Error{Code: control.CodeUsage, Message: err.Error(), Hint: "pass --atomic in every run"}
	}
	if errors.Is(err, mirror.ErrNotAtomic) {
		return &control.Error{Code: control.CodeUsage, Message: err.Error(), Hint: "move it away, or name a new path; inside a mount point, one such as DIR/current"}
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
		return "", t, env.Usage("follow %s: not a live ticket or /ipns/NAME; a CID never changes, so use p2pnode get, which has --only too", arg)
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

// following checks the arguments of a follow, and derives the options of its mirror and hook. It creates no files.
func (a *app) following(arg, dir string, o folders.Follow) (f following, err error) {
	if f.ref, f.ticket, err = a.liveRef(arg); err != nil {
		return f, err
	}
	info, err := os.Stat(dir)
	isFile := err == nil && !info.IsDir()
	if dir == "" || dir == "-" || isFile {
		return f, env.Usage("follow into %q: not a folder", dir)
	}

	if o.Atomic && o.State != "" {
		return f, env.Usage("--atomic keeps its state outside DIR, so it does not go with --state")
	}

	// A change of the basis makes the mirror compare every file again, and the hook run again.
	f.dir = dir
	f.hook = live.Hook{Command: o.Exec, WorkDir: o.WorkDir, Basis: fmt.Sprintf("%q", o.Only), Output: a.Stderr}
	f.mirror = mirror.Options{
		Flags:      o.Flags,
		Source:     path.Clean(f.ref),
		Basis:      f.hook.Basis,
		NoDelete:   o.NoDelete,
		Atomic:     o.Atomic,
		State:      o.State,
		TrashMax:   o.TrashMax,
		TrashNotes: download.TrashNotes(),
		Nested:     o.Nested,
	}
	if len(o.Only) > 0 {
		f.mirror.Basis += " alike" // up to release 0.4 the same patterns selected fewer files
	}
	if f.ticket.Live {
		f.mirror.Source = f.ticket.Root.String()
	}

	if f.mirror.Wants, err = live.Selection(dir, o.Only); err != nil {
		return f, env.Usage("invalid --only: %v", err)
	}
	if f.hook.Dir, err = filepath.Abs(dir); err != nil {
		return f, err
	}
	if err := f.hook.Check(); err != nil {
		return f, env.Usage("invalid --exec: %v", err)
	}
	return f, nil
}

func (a *app) follow(ctx context.Context, arg, dir string, o followOptions) error {
	if o.once && o.remember {
		return env.Usage("--remember keeps a folder up to date, so it does not go with --once")
	}
	f, err := a.following(arg, dir, o.Follow)
	if err != nil {
		return err
	}
	if !o.Nested && !f.mirror.HasBegun(dir) {
		if err := a.checkNesting(ctx, dir); err != nil {
			return err
		}
	}

	if o.remember {
		return a.rememberFollow(ctx, f, o)
	}

	// The follower's repo derives from the source and the folder, so a lock on it means that the same follow is
	// running.
	b, err := a.OpenApart(ctx, download.FollowerRepo(f.mirror.Source, f.hook.Dir), f.ticket)
	if errors.As(err, new(*node.LockedError)) {
		return fmt.Errorf("lock %s: %w", dir, mirror.ErrBusy)
	} else if err != nil {
		return err
	}

	return a.Deliver(b, func(b *env.Backend) error {
		if err := a.MapPort(ctx, b, o.route); err != nil {
			return err
		}
		follower, err := a.openFollower(f, b.Node, new(live.Board))
		if err != nil {
			return err
		}
		defer follower.Mirror.Close()
		follower.StartMeter = func() download.Progress { return a.StartMeter("follow").For(b) }
		return a.runFollower(ctx, dir, o.once, follower)
	})
}

// openFollower returns a follower that prints its progress. The caller closes its mirror.
func (a *app) openFollower(f following, n *node.Node, board *live.Board) (*live.Follower, error) {
	f.mirror.Basis += n.ID().String()
	m, err := mirror.Open(f.dir, f.mirror)
	if err != nil {
		return nil, err
	}
	follower := &live.Follower{
		Node:     n,
		Mirror:   m,
		Ref:      f.ref,
		Hook:     f.hook,
		Board:    board,
		Note:     about(f.dir, a.Note),
		OnUpdate: func(v node.Version, done extract.Result, whole bool) { a.printUpdate(f, v, done, whole) },
		OnState: func(v node.Version, problem string) {
			state := stateOf(v, problem)
			state.RolledBack = m.RolledBack()
			a.printState(f, state, board.Read().Contact)
		},
	}
	if kept := follower.Kept(); kept != "" {
		a.Note("earlier edits of yours are in %s", kept)
	}
	return follower, nil
}

// about returns a printer whose messages begin with a folder's path.
func about(dir string, printf func(string, ...any)) func(string, ...any) {
	return func(format string, args ...any) { printf("%s: %s", dir, fmt.Sprintf(format, args...)) }
}

// checkNesting keeps a follow from beginning in a folder that overlaps a published or followed one.
func (a *app) checkNesting(ctx context.Context, dir string) error {
	dir, err := outdir.Resolve(dir)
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

// runFollower keeps dir up to date until ctx ends or, with once, updates it a single time. If that single update left
// out entries, it returns env.ErrLeftOut, which sets the exit code.
func (a *app) runFollower(ctx context.Context, dir string, once bool, f *live.Follower) error {
	partial := false
	printUpdate := f.OnUpdate
	f.OnUpdate = func(v node.Version, done extract.Result, whole bool) {
		partial = partial || len(done.LeftOut)+len(done.Outside) > 0
		printUpdate(v, done, whole)
	}

	if !once {
		a.Note("%s: looking for the newest version; following until Ctrl-C", dir)
		defer env.CollectSparingly()()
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
	state := stateOf(v, "")
	state.RolledBack = f.Mirror.RolledBack()
	if err := a.Result(state, func() error { return nil }); err != nil || !partial {
		return err
	}
	return env.ErrLeftOut
}

// printUpdate reports a follower's changes to its folder. whole says that they complete the update to v; before that,
// only the user's files that were moved aside are reported.
func (a *app) printUpdate(f following, v node.Version, done extract.Result, whole bool) {
	if a.JSON && (whole || len(done.Moved) > 0) {
		_ = a.Emit("item", struct { // a reader that has gone does not stop the updates
			followState
			extract.Result
			Folder string `json:"folder"`
		}{stateOf(v, ""), done, f.hook.Dir})
	}
	for _, m := range done.Moved {
		a.Warn("kept your %s as %s", m.From, pathFrom(f.dir, m.To))
	}
	if !whole {
		return
	}
	for _, name := range done.Reserved {
		a.Warn("left out %s: follow needs that name", name)
	}
	done.Moved, done.Kept, done.Missing = nil, nil, nil // Moved is printed above; the next pass retries the others
	a.noteEntries(done)
	a.Note("%s: %d new, %d replaced, %d deleted", f.dir, done.New, done.Replaced, done.Deleted)
}

// pathFrom joins a folder and a path that may lead up from it. Where dir is a link, that goes up from the link's target.
func pathFrom(dir, rel string) string {
	if info, err := os.Lstat(filepath.Clean(dir)); err == nil && !info.IsDir() && !filepath.IsLocal(rel) {
		dir, _ = outdir.Resolve(dir)
	}
	return filepath.Join(dir, rel)
}

// printState prints the status line.
func (a *app) printState(f following, v followState, contact time.Time) {
	if a.JSON {
		_ = a.Emit("progress", struct { // see printUpdate
			followState
			Contact time.Time `json:"contact,omitzero"`
			Folder  string    `json:"folder"`
		}{v, contact, f.hook.Dir})
	}
	switch {
	case v.Problem != "":
		a.Warn("%s: will try again: %s", f.dir, v.Problem)
	case v.RolledBack != "":
		a.Note("%s: rolled back to %s, until a version replaces %s", f.dir, v.RolledBack, v.Cid)
	case v.Source == node.SourceNone:
		a.Note("%s: at %s; no source is reachable, and %s", f.dir, v.Cid, describeSilence(contact))
	case v.Source == node.SourceFollowers:
		a.Note("%s: at %s, as other followers are; %s", f.dir, v.Cid, describeSilence(contact))
	default:
		a.Note("%s: up to date at %s", f.dir, v.Cid)
	}
}

func describeSilence(contact time.Time) string {
	if contact.IsZero() {
		return "the publisher has not answered, so there may be a newer version"
	}
	return "the publisher has not answered since " + contact.Local().Format(time.DateTime) + ", so there may be a newer version"
}
